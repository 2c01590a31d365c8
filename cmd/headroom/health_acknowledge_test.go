package main

import (
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"headroom/agent/api"
)

// incidentAgent has some problems.
type incidentAgent struct {
	mu       sync.Mutex
	problems []api.HealthProblem
}

func (a *incidentAgent) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a.mu.Lock()
	defer a.mu.Unlock()

	var which api.Acknowledgement

	switch {
	case strings.HasSuffix(r.URL.Path, "/status"):
		_ = json.NewEncoder(w).Encode(api.Status{HostID: "id1", HostName: "hv1"})
	case r.Method == http.MethodGet:
		_ = json.NewEncoder(w).Encode(api.Health{Problems: a.problems})
	default:
		_ = json.NewDecoder(r.Body).Decode(&which)
		removed := slices.DeleteFunc(slices.Clone(a.problems), func(p api.HealthProblem) bool { return !which.Covers(p) })
		a.problems = slices.DeleteFunc(a.problems, which.Covers)
		_ = json.NewEncoder(w).Encode(api.Health{Problems: removed})
	}
}

func (a *incidentAgent) listen(t *testing.T) (socket string) {
	socket = filepath.Join(t.TempDir(), "s")
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}

	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: a}}
	server.Start()
	t.Cleanup(server.Close)
	return socket
}

func TestAcknowledgeRemovesOnlyWhatIsMeant(t *testing.T) {
	alarm := api.HealthProblem{Code: api.ProblemAlarm, HostID: "id1", Host: "hv1", Subject: "ab12", Text: "db runs nowhere"}
	death := api.HealthProblem{Code: api.ProblemVMDied, HostID: "id1", Host: "hv1", Subject: "uuid", Text: "VM web crashed"}
	both := []api.HealthProblem{alarm, death}

	for name, c := range map[string]struct {
		before      []api.HealthProblem
		flags, says string
		left        int
	}{
		"subject":              {both, "--subject ab12", "db runs nowhere", 1},
		"other subject":        {both, "--subject cd34", `not found: no alarm has the subject "cd34"`, 2},
		"empty subject":        {both, "--subject=", "--subject is empty", 2},
		"no subject":           {both, "", "vm_died: hv1: VM web crashed", 1},
		"no subject, no death": {both[:1], "", "alarm: hv1: db runs nowhere", 0},
	} {
		agent := &incidentAgent{problems: slices.Clone(c.before)}
		args := append([]string{"--socket", agent.listen(t), "health", "--acknowledge"}, strings.Fields(c.flags)...)

		out, _, err := runHeadroom(t, args...)
		if err != nil {
			out += err.Error()
		}

		agent.mu.Lock()
		if !strings.Contains(out, c.says) || len(agent.problems) != c.left {
			t.Errorf("%s: %q, and %+v are left", name, out, agent.problems)
		}
		agent.mu.Unlock()
	}
}
