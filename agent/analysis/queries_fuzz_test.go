package analysis

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/agent/history"
	"headroom/agent/platform"
	"headroom/agent/records"
	"headroom/agent/state"
	"headroom/agent/vms"
	"headroom/mesh"
	"headroom/planner"
)

// fixedAnswer is a peer that gives the same answer to every request.
type fixedAnswer string

func (fixedAnswer) Handle(string, mesh.Handler) {}

func (a fixedAnswer) Call(context.Context, mesh.HostID, string, []byte) ([]byte, error) {
	return []byte(a), nil
}

// newService returns that of host a, which runs the VM web and has the peer b.
func newService(f testing.TB) *Service {
	store, err := history.Open(history.Options{Dir: f.TempDir()})
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() { store.Close() })
	decisions, decisionsErr := records.LoadDecisions(store)
	migrations, migrationsErr := records.LoadMigrations(store)
	current := &state.Snapshot{HasVMs: true, VMs: []vms.VM{{Domain: platform.Domain{ID: "web", Name: "web", State: platform.Running}}}}
	current.Resources.Processor.Cores = 4
	members := []mesh.Member{{ID: "a", Name: "a", Status: mesh.StatusAlive}, {ID: "b", Name: "b", Status: mesh.StatusAlive}}
	s, err := newQueryService(Options{
		ID: "a", Name: "a", Store: store, Interval: time.Second, Decisions: decisions, Migrations: migrations,
		Logger: slog.New(slog.DiscardHandler),
		View:   func() *state.Snapshot { return current },
		ListHosts: func() []cluster.Host {
			return cluster.Classify(members, "a", func(planner.HostID) bool { return false })
		},
	})
	if err := errors.Join(decisionsErr, migrationsErr, err); err != nil {
		f.Fatal(err)
	}
	return s
}

func checkEncodes[Result any](t *testing.T, result Result) {
	t.Helper()
	if _, err := json.Marshal(result); err != nil {
		t.Errorf("%T: %v", result, err)
	}
}

func checkAnswer[Answer any](t *testing.T, s *Service, m method[Answer], r request) {
	if answer, err := m.answerLocally(t.Context(), s, r); err == nil {
		checkEncodes(t, answer)
	}
}

func FuzzRequest(f *testing.F) {
	f.Add([]byte(`{"grid":{"from":"2026-01-01T00:00:00Z","step_ns":300000000000,"len":12},"vm":"web","for_sizing":true,` +
		`"stays":[{"vm":"web","from":"2026-01-01T00:10:00Z","to":"2026-01-01T00:20:00Z"}]}`))
	f.Add([]byte(`{"grid":{"step_ns":10000000000}}`))
	f.Add([]byte(`{"grid":{"from":"9999-12-31T00:00:00Z","step_ns":86400000000000,"len":3},"for_sizing":true,"stays":[{}]}`))
	s := newService(f)
	f.Fuzz(func(t *testing.T, body []byte) {
		var r request
		if json.Unmarshal(body, &r) != nil {
			return
		}
		checkAnswer(t, s, findMethod, r)
		checkAnswer(t, s, seriesMethod, r)
		checkAnswer(t, s, contentionMethod, r)
		checkAnswer(t, s, accountsMethod, r)
		checkAnswer(t, s, diagnosisMethod, r)
		checkAnswer(t, s, activityMethod, r)
		checkAnswer(t, s, loadMethod, r)
		r.AllLevels = true
		checkAnswer(t, s, levelsMethod, r)
		checkAnswer(t, s, displacedMethod, r)
	})
}

// No answer of one host may cost the operator the whole result. X and Y stand for fuzzed numbers.
func FuzzAnswer(f *testing.F) {
	const (
		entry    = `{"id":"web","name":"web","last_seen":"2026-01-01T01:00:00Z","is_running":true,"sizes":[{"vcpus":2,"memory_mib":X}]}`
		sum      = `{"total":X,"seconds":Y,"peak":X}`
		account  = `{"entry":` + entry + `,"daily_memory":[X,Y],"totals":{"wait":` + sum + `,"measured":{"cpu":` + sum + `,"guest_memory":` + sum + `}}}`
		slowed   = `{"vm":"web","lost_s":X,"slow_s":Y}`
		incident = `{"from":"2026-01-01T00:00:00Z","to":"2026-01-01T00:10:00Z","storages":["ceph"],"guest_count":1,"lost_s":X,"guests":[` + slowed + `]}`
		arrival  = `"migrations":{"outgoing":[{"vm":"web","from":"a","to":"b","purpose":"contention","downtime_ms":X,` +
			`"started":"2026-01-01T00:01:00Z","ended":"2026-01-01T00:02:00Z"}]}`
	)
	for _, answer := range []string{
		`{"entries":[` + entry + `],"table":{"seconds":[Y,Y],"measured":{"cpu_cores":{"mean":[X,null],"peak":[X]}}}}`,
		`{"accounts":[` + account + `,` + account + `],"omitted":1}`,
		`{"cores":Y,"memory_mib":Y,"overcommit":X,"allocated_mib":X,"seconds":[Y,Y],"load":{"mean":[X,X],"variance":[Y]},` +
			`"vms":[X,Y],"limits":{"disk_demand_bytes_per_s":Y},"resources":{"disk_demand_bytes_per_s":[X,Y]},` +
			`"daily_allocated":[Y,Y,Y,Y,Y,Y,Y,Y,X,X,X,X,X,X,X,X],` + arrival + `}`,
		`{"host":{},"incidents":[{}],"advice":[{}],` + arrival + `}`,
		`{"measured_s":X,"guests":[` + slowed + `,` + slowed + `],"incidents":[` + incident + `,` + incident + `]}`,
		`{"entries":[` + entry + `],"curves":[{"past":[X],"planned":[X,Y]},{"limit":X},{},{}],"departures":{"b":[[X,Y],[],[],[]]}}`,
		`{"advice":[{"first":"2026-01-01T00:00:00+24:00"}]}`,
	} {
		for _, numbers := range [][2]float64{{3, 300}, {1e308, 1e-308}, {1e308, 1e308}, {1e99, 1e-99}, {1e99, 1e7}, {1, 0}, {-1, -1}} {
			f.Add(answer, numbers[0], numbers[1])
		}
	}
	s := newService(f)
	from := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	period := api.Period{From: from, To: from.Add(time.Hour)}
	f.Fuzz(func(t *testing.T, answer string, x, y float64) {
		s.opts.Mesh = fixedAnswer(strings.NewReplacer("X", fmt.Sprint(x), "Y", fmt.Sprint(y)).Replace(answer))
		vmTimeline, _ := s.VMTimeline(t.Context(), "web", period)
		checkEncodes(t, vmTimeline)
		hostTimeline, _ := s.HostTimeline(t.Context(), "b", period)
		checkEncodes(t, hostTimeline)
		diagnosis, _ := s.Diagnose(t.Context(), "web", period)
		checkEncodes(t, diagnosis)
		incidents, _ := s.Incidents(t.Context(), "", period)
		checkEncodes(t, incidents)
		for _, vm := range []string{"", "web"} {
			loads, _ := s.Loads(t.Context(), api.LoadQuery{Span: api.SpanHour, VM: vm})
			checkEncodes(t, loads)
		}
		checkEncodes(t, s.Consumers(t.Context(), period))
		checkEncodes(t, s.Assess(t.Context(), period, nil))
	})
}
