package sites

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"headroom/agent"
	"headroom/agent/api"
	"headroom/mesh"
	"headroom/mesh/meshtest"
)

// surveyTraffic counts what one host asks of the others.
type surveyTraffic struct {
	mu sync.Mutex
	// reports counts the pages that each host has sent, and others the calls that computing an answer needs.
	reports map[mesh.HostID]int
	others  int
}

// longestEmptyAnswer allows for the frame of gzip.
const longestEmptyAnswer = 32

func watchSurvey(s *Site, asked *Host) *surveyTraffic {
	traffic := &surveyTraffic{reports: map[mesh.HostID]int{}}

	s.network.Intercept(func(_ context.Context, call meshtest.Call, deliver func() ([]byte, error)) ([]byte, error) {
		answer, err := deliver()

		traffic.mu.Lock()
		defer traffic.mu.Unlock()

		switch {
		case call.From != mesh.HostID(asked.Name):
		case strings.HasPrefix(call.Method, "sheet") && len(answer) > longestEmptyAnswer:
			traffic.reports[call.To]++
		case call.Method == "compare" || call.Method == "history-accounts":
			traffic.others++
		}

		return answer, err
	})

	return traffic
}

// count returns the traffic of some requests, which take no time.
func (t *surveyTraffic) count(ask func()) (reports map[mesh.HostID]int, others int) {
	t.mu.Lock()
	t.reports, t.others = map[mesh.HostID]int{}, 0
	t.mu.Unlock()

	ask()

	t.mu.Lock()
	defer t.mu.Unlock()

	return maps.Clone(t.reports), t.others
}

// beginStep waits until shortly after a step of the history has begun.
func beginStep() {
	const step = 5 * time.Minute

	time.Sleep(time.Until(time.Now().Truncate(step).Add(step + 20*time.Second + time.Second/3)))
}

func runSurveyedSite(t *testing.T, fn func(s *Site, asked, other *Host)) {
	Run(t, "advise", func(s *Site) {
		s.addHosts([]HostSpec{newQuietHost(1, 2, 4), newQuietHost(2, 2, 4), newQuietHost(3, 2, 4)})
		beginStep()
		fn(s, s.Hosts[0], s.Hosts[1])
	})
}

func (h *Host) askEverything() {
	Ask[api.ClusterReport](h, "GET /cluster/report?back_s=3600", nil)
	Ask[api.Capacity](h, "GET /capacity", nil)
	Ask[api.Capacity](h, "GET /capacity/what-if?add_hosts=1", nil)
	h.AskPlan()
}

func TestUnchangedClusterIsSurveyedOnceInAStep(t *testing.T) {
	runSurveyedSite(t, func(s *Site, asked, _ *Host) {
		traffic, began := watchSurvey(s, asked), time.Now()
		asked.askEverything()
		time.Sleep(4 * time.Minute)

		if reports, others := traffic.count(asked.askEverything); len(reports)+others > 0 {
			t.Errorf("repeated questions fetch the reports %v, and make %d further calls", reports, others)
		}

		capacity := Ask[api.Capacity](asked, "GET /capacity", nil)
		if plan := asked.AskPlan(); !capacity.At.Equal(began) || !plan.At.Equal(began) {
			t.Errorf("the answers are from %v and %v, want %v", capacity.At, plan.At, began)
		}

		time.Sleep(time.Minute)

		if reports, others := traffic.count(asked.askEverything); len(reports) != 2 || others == 0 {
			t.Errorf("the next step fetches the reports %v, and makes %d further calls", reports, others)
		}
	})
}

func TestSurveyNoticesEachKindOfChange(t *testing.T) {
	var isSurging atomic.Bool

	surge := func(time.Duration) float64 {
		if isSurging.Load() {
			return 200
		}

		return 0.1
	}

	runSurveyedSite(t, func(s *Site, asked, other *Host) {
		traffic := watchSurvey(s, asked)

		for _, change := range []struct {
			name string
			make func()
		}{
			{"a new guest", func() { other.AddVM(VMSpec{Name: "new", VCPUs: 200, GiB: 1, Demand: surge}) }},
			{"a rule", func() { Ask[json.RawMessage](other, "POST /vms/new/rules", newPinChange()) }},
			{"a reservation", func() { Ask[api.Reservation](other, "POST /reservations", newSmallReservation()) }},
			{"a mode", func() { Ask[json.RawMessage](other, "PUT /mode", api.ModeRequest{Mode: "approve"}) }},
			{"a cordon", func() { Ask[api.Cordon](other, "PUT /cordon", api.CordonRequest{}) }},
			{"a planned drain", func() { other.Drain(api.DrainRequest{EmptyBy: new(time.Now().Add(9 * time.Hour))}) }},
			{"a shortage", func() { isSurging.Store(true) }},
			{"a pause", func() { Ask[api.Pause](other, "PUT /pause", api.PauseRequest{}) }},
		} {
			beginStep()
			asked.AskPlan()
			change.make()
			time.Sleep(40 * time.Second)

			reports, _ := traffic.count(func() { asked.AskPlan() })
			if reports["hv02"] == 0 || reports["hv03"] > 0 && change.name != "a pause" {
				t.Errorf("after %s on hv02, these reports are fetched: %v", change.name, reports)
			}
		}
	})
}

func newPinChange() api.RuleChange {
	return api.RuleChange{Add: []api.Rule{{Kind: "pin", Value: "here"}}}
}

func newSmallReservation() api.ReserveRequest {
	return api.ReserveRequest{Name: "spare", MemoryMiB: 1024, Until: time.Now().Add(time.Hour)}
}

func TestGateRestsOnNoEarlierAnswer(t *testing.T) {
	runSurveyedSite(t, func(_ *Site, asked, _ *Host) {
		Ask[api.Capacity](asked, "GET /capacity", nil)
		time.Sleep(time.Minute)

		for _, route := range []string{"GET /capacity/failover", "GET /capacity"} {
			if at := Ask[api.Capacity](asked, route, nil).At; !at.Equal(time.Now()) {
				t.Errorf("%s answers with a survey of %v ago", route, time.Since(at))
			}
		}
	})
}

func TestHostIsAskedAgainForWhatItHasNotAnswered(t *testing.T) {
	for _, method := range []string{"sheet", "compare", "storage", "history-levels", "history-accounts"} {
		runSurveyedSite(t, func(s *Site, asked, other *Host) {
			s.network.Intercept(
				func(_ context.Context, call meshtest.Call, deliver func() ([]byte, error)) ([]byte, error) {
					if strings.HasPrefix(call.Method, method) && call.To == mesh.HostID(other.Name) {
						return nil, errors.New("connection reset")
					}

					return deliver()
				},
			)
			asked.askEverything()

			if _, others := watchSurvey(s, asked).count(asked.askEverything); others == 0 {
				t.Errorf("all answers are kept although a call of %s has failed", method)
			}
		})
	}
}

// olderMesh lets one host answer as 0.10.0 does, which ignores the fields of a survey.
type olderMesh struct {
	agent.Mesh
	older mesh.HostID
}

func (m olderMesh) Call(ctx context.Context, to mesh.HostID, method string, body []byte) ([]byte, error) {
	var fields map[string]json.RawMessage
	if to == m.older && method == "sheet" && json.Unmarshal(body, &fields) == nil {
		for _, name := range []string{"for_survey", "known"} {
			delete(fields, name)
		}

		body, _ = json.Marshal(fields)
	}

	return m.Mesh.Call(ctx, to, method, body)
}

func (h *Host) treatAsOlder(other *Host) {
	h.StopAgent()
	h.EditOptions = func(o *agent.Options) { o.Mesh = olderMesh{o.Mesh, mesh.HostID(other.Name)} }
	h.StartAgent()
}

func TestOlderHostCountsAsChangedAndIsLeftOutOfThePlan(t *testing.T) {
	runSurveyedSite(t, func(s *Site, asked, other *Host) {
		time.Sleep(time.Minute) // else the restarted agent's own check of N+1 falls into the count
		asked.treatAsOlder(other)
		other.node.RemoveHandler("sheet-planning")
		beginStep()

		if plan := asked.AskPlan(); len(plan.Missing) != 1 || plan.Missing[0].Reason != api.MissingTooOld {
			t.Errorf("the plan lacks %+v", plan.Missing)
		}

		var capacity api.Capacity

		reports, _ := watchSurvey(s, asked).count(func() { capacity = Ask[api.Capacity](asked, "GET /capacity", nil) })
		if !capacity.Fits || len(capacity.Hosts) != 3 || len(reports) != 1 || reports["hv02"] == 0 {
			t.Errorf("with the reports %v: %s", reports, capacity.Summary())
		}
	})
}
