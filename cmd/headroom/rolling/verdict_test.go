package rolling

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"path"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/internal/finding"
)

// lastCheck is a drained host whose agent reports another state when it is asked for its verdict.
type lastCheck struct {
	Conductor
	host  HostRecord
	state api.Drain
	// drain and plan are its answers about the drain and the dry run.
	drain api.Drain
	plan  api.DrainPlan
}

// runStep ends a step as soon as it waits, and returns what it has waited for or failed with.
func (l *lastCheck) runStep(t *testing.T, step func(context.Context, *HostRecord) (api.RollingStage, error)) (obstacle string) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	l.Report = func(_, text string) {
		if strings.HasPrefix(text, "waiting: ") {
			cancel()
		}
	}
	if _, err := step(ctx, &l.host); err != nil {
		return err.Error()
	}
	return ""
}

func newLastCheck(t *testing.T) *lastCheck {
	drained := api.Drain{Draining: true, Known: true, Reason: reasonPrefix + "run"}
	l := &lastCheck{host: HostRecord{Name: "hv1", Stage: api.StageDraining}, state: drained, drain: drained, plan: api.DrainPlan{Fits: true}}
	l.state.Shutdown = &api.ShutdownVerdict{}
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		reply := json.NewEncoder(w)
		switch resource := path.Base(r.URL.Path); {
		case r.URL.Query().Has("shutdown"):
			_ = reply.Encode(l.state)
		case resource == "plan":
			plan := l.plan
			plan.Shutdown = l.state.Shutdown
			_ = reply.Encode(plan)
		case resource == "drain":
			_ = reply.Encode(l.drain)
		case resource == "status":
			_ = reply.Encode(api.Status{Ready: true, Drain: drained, Reboot: &api.RebootStatus{}})
		case resource == "health":
			_ = reply.Encode(map[string]time.Time{"checked_at": time.Now()})
		default:
			_ = reply.Encode(nil)
		}
	}))
	t.Cleanup(agent.Close)
	store, err := OpenFile(filepath.Join(t.TempDir(), "run.json"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })
	l.Store, l.Timeout, l.record = store, time.Minute, &Record{ID: "run"}
	l.Client = api.NewOperatorClient(api.Operator{}, func(ctx context.Context, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", agent.Listener.Addr().String())
	})
	return l
}

func (l *lastCheck) addObstacle(cause api.ShutdownCause, risk api.ShutdownRisk) *lastCheck {
	l.state.Shutdown.Obstacles = []api.ShutdownObstacle{{Cause: cause, Risk: risk, Text: "needed"}}
	return l
}

func (l *lastCheck) serveStorage(risk api.ShutdownRisk) *lastCheck {
	return l.addObstacle(api.NeededByStorage, risk)
}

func (l *lastCheck) needVote() *lastCheck {
	return l.addObstacle(api.NeededByQuorum, api.ShutdownHarmful)
}

func succeed(context.Context, Target) error { return nil }

func TestUpdateNeedsTheVerdict(t *testing.T) {
	for name, c := range map[string]struct {
		change   func(*lastCheck)
		obstacle string
	}{
		"nothing":             {func(*lastCheck) {}, ""},
		"a VM has started":    {func(l *lastCheck) { l.state.VMs = 1 }, "guests left: 1"},
		"no list of guests":   {func(l *lastCheck) { l.state.Known = false }, "guests left"},
		"a lost VM":           {func(l *lastCheck) { l.state.LostVMs = "db" }, "lost db"},
		"another drain":       {func(l *lastCheck) { l.state.Reason = "other" }, "replaced its drain"},
		"a guest":             {func(l *lastCheck) { l.addObstacle(api.NeededByGuests, api.ShutdownHarmful) }, "needed"},
		"the quorum":          {func(l *lastCheck) { l.needVote().IgnoresStorage = true }, "needed"},
		"an ignored quorum":   {func(l *lastCheck) { l.needVote().IgnoresQuorum = true }, ""},
		"no verdict":          {func(l *lastCheck) { l.state.Shutdown = nil }, "no verdict"},
		"unknown storage":     {func(l *lastCheck) { l.serveStorage(api.ShutdownUnknown) }, "needed"},
		"checked storage":     {func(l *lastCheck) { l.serveStorage(api.ShutdownUnknown).Check = succeed }, "needed"},
		"degraded, but check": {func(l *lastCheck) { l.serveStorage(api.ShutdownDegraded).Check = succeed }, "needed"},
		"needed storage":      {func(l *lastCheck) { l.serveStorage(api.ShutdownHarmful).IgnoresQuorum = true }, "needed"},
		"ignored storage":     {func(l *lastCheck) { l.serveStorage(api.ShutdownHarmful).IgnoresStorage = true }, ""},
	} {
		l := newLastCheck(t)
		c.change(l)
		var isUpdated atomic.Bool
		l.Update = func(context.Context, Target) error {
			isUpdated.Store(true)
			return nil
		}
		if got := l.runStep(t, l.drainAndUpdate); !strings.Contains(got, c.obstacle) || isUpdated.Load() != (c.obstacle == "") {
			t.Errorf("%s: updated: %v; the obstacle is %q, want %q", name, isUpdated.Load(), got, c.obstacle)
		}
	}
}

func TestDrainNeedsTheVerdictApartFromGuests(t *testing.T) {
	for cause, waits := range map[api.ShutdownCause]bool{api.NeededByGuests: false, api.NeededByQuorum: true, api.NeededByStorage: true} {
		l := newLastCheck(t).addObstacle(cause, api.ShutdownHarmful)
		if got := l.runStep(t, l.awaitDrainable); (got != "") != waits {
			t.Errorf("%s: %q", cause, got)
		}
	}
}

func TestReturnWaitsForCeph(t *testing.T) {
	for want, change := range map[string]func(*lastCheck){
		"":              func(*lastCheck) {},
		"start osd.2":   func(l *lastCheck) { l.state.Shutdown.CephDaemons = []string{"osd.1"} },
		"needed":        func(l *lastCheck) { l.serveStorage(api.ShutdownDegraded) },
		"ceph-recovery": func(l *lastCheck) { l.setFindings("ceph-recovery") },
	} {
		l := newLastCheck(t)
		l.state.Shutdown.CephDaemons = []string{"osd.1", "osd.2"}
		l.IgnoresStorage = true
		l.runStep(t, l.drainAndUpdate)
		change(l)
		if got := l.runStep(t, l.awaitRecovery); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("it waits for %q, want %q", got, want)
		}
	}
}

// setFindings takes IDs of storage's obstacles, separated by spaces.
func (l *lastCheck) setFindings(ids string) {
	l.state.Shutdown.Obstacles = nil
	for id := range strings.FieldsSeq(ids) {
		o := api.ShutdownObstacle{ID: finding.ID(id), Cause: api.NeededByStorage, Risk: api.ShutdownHarmful, Text: id}
		if o.ID.Kind() == "ceph-down" || o.ID == "ceph-recovery" {
			o.Risk = api.ShutdownDegraded
		}
		l.state.Shutdown.Obstacles = append(l.state.Shutdown.Obstacles, o)
	}
}

func TestOverridesDoNotCoverNewDamage(t *testing.T) {
	ignore, accept := Options{IgnoresStorage: true}, Options{Accepted: []finding.ID{"ceph-fs:iso"}}
	for _, c := range []struct {
		options        Options
		atStart, later string
		passes         bool
	}{
		{ignore, "ceph-fs:iso", "ceph-fs:iso", true},
		{ignore, "ceph-outage:osd/vms", "ceph-outage:osd/vms", true},
		{ignore, "ceph-fs:iso", "ceph-fs:iso ceph-outage:osd/vms", false},
		{ignore, "", "ceph-unanswered", false},
		{ignore, "ceph-down:osd.1", "ceph-down:osd.1 ceph-down:osd.2", false},
		{accept, "", "ceph-fs:iso", true},
		{accept, "ceph-fs:iso ceph-fs:home", "ceph-fs:iso ceph-fs:home", false},
		{Options{}, "ceph-down:osd.1", "ceph-down:osd.1", true},
	} {
		l := newLastCheck(t)
		l.IgnoresStorage, l.Accepted = c.options.IgnoresStorage, c.options.Accepted
		l.setFindings(c.atStart)
		l.runStep(t, l.drainAndUpdate)
		if stored, _ := l.Store.Load(); stored != nil { // a continued run takes no new baseline
			l.record = stored
		}

		l.setFindings(c.later)
		if got := l.runStep(t, l.awaitDrainable); (got == "") != c.passes || strings.Contains(got, "add --ignore") {
			t.Errorf("from %q to %q: %q", c.atStart, c.later, got)
		}
	}
}
