package top

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/x/ansi"

	"headroom/agent/api"
	"headroom/agent/api/apitest"
)

var noon = apitest.Noon

// newScreen returns a screen that shows a cluster in which hv2 runs short and a VM moves.
func newScreen(hosts int) *terminal {
	c := apitest.NewCluster(hosts)
	for i := range c.Hosts {
		h := &c.Hosts[i]
		for k := range 10 {
			need := float64(k) / 10
			h.Overview.VMs = append(h.Overview.VMs,
				api.OverviewVM{ID: fmt.Sprintf("%s-%d", h.Name, k), Name: fmt.Sprintf("vm%d-%d", i+1, k), State: "running", VCPUs: 2, DemandCores: &need})
		}
	}
	at := noon.Add(40 * time.Second)
	apitest.WithContention(c.Hosts[1].Overview, &api.Contention{At: at, Probability: 0.9})
	c.Hosts[1].Overview.Migrations = []api.Migration{{VMName: "web1", From: "hv2", To: "hv3", Started: noon, ContentionAt: &at}}
	t := &terminal{screen: screen{now: noon}}
	t.Update(tea.WindowSizeMsg{Width: 100, Height: 30})
	t.Update(clusterMsg{cluster: *c, at: noon})
	return t
}

func typeKeys(t *terminal, keys ...string) (last tea.Cmd) {
	for _, k := range keys {
		codes := map[string]rune{"tab": tea.KeyTab, "enter": tea.KeyEnter, "esc": tea.KeyEscape, "up": tea.KeyUp, "down": tea.KeyDown}
		key := tea.KeyPressMsg{Code: codes[k]}
		if key.Code == 0 {
			key = tea.KeyPressMsg{Code: rune(k[0]), Text: k}
		}
		_, last = t.Update(key)
	}
	return last
}

// TestTerminalFits: at every size, the screen fits into the window, says first what is
// coming, and marks the chosen line also without colours.
func TestTerminalFits(t *testing.T) {
	for _, size := range [][2]int{{200, 60}, {100, 30}, {80, 24}, {44, 14}, {30, 10}, {20, 5}, {5, 2}} {
		for _, keys := range [][]string{{}, {"2"}, {"3"}, {"4"}, {"?"}, {"p"}, {"2", "m"}} {
			s := newScreen(40)
			typeKeys(s, keys...)
			s.Update(tea.WindowSizeMsg{Width: size[0], Height: size[1]})
			lines := strings.Split(s.render(), "\n")
			if len(lines) > size[1] {
				t.Errorf("%v %v: %d lines", size, keys, len(lines))
			}
			for _, l := range lines {
				if ansi.StringWidth(l) > max(size[0], len("too small")) {
					t.Errorf("%v %v: too wide: %q", size, keys, l)
				}
			}
			text := ansi.Strip(strings.Join(lines, " "))
			if size[1] >= 14 && !strings.Contains(text, "hv2 would run short of CPU") {
				t.Errorf("%v %v does not say what is coming:\n%s", size, keys, strings.Join(lines, "\n"))
			}
			if len(keys) == 0 && size[1] >= 14 && !strings.Contains(text, "> hv1") {
				t.Errorf("%v: no line is marked:\n%s", size, strings.Join(lines, "\n"))
			}
		}
	}
}

// TestTerminalKeepsChoice: the chosen line stays chosen when the order changes.
func TestTerminalKeepsChoice(t *testing.T) {
	s := newScreen(3)
	typeKeys(s, "2", "down", "down")
	before, _ := s.chosenLine()
	typeKeys(s, "s")
	if after, _ := s.chosenLine(); after.key != before.key || before.key == "" {
		t.Errorf("chosen before %q, after %q", before.key, after.key)
	}
}

// TestTerminalAgentStops: what is shown is said to be old while no agent answers.
func TestTerminalAgentStops(t *testing.T) {
	s := newScreen(3)
	s.Update(clusterMsg{err: errors.New("no agent answers"), at: noon.Add(time.Minute)})
	if text := ansi.Strip(s.render()); !strings.Contains(text, "has not answered since 12:00:00") || !strings.Contains(text, "hv3") {
		t.Errorf("the agent is gone:\n%s", text)
	}
	s.Update(clusterMsg{cluster: *s.cluster, at: noon.Add(2 * time.Minute)})
	if text := ansi.Strip(s.render()); strings.Contains(text, "not answered") {
		t.Errorf("the agent is back:\n%s", text)
	}
}

// TestTerminalNamesCannotCommand: a name from another host cannot command the terminal.
func TestTerminalNamesCannotCommand(t *testing.T) {
	s := newScreen(3)
	s.cluster.Hosts[2].Overview.VMs[9].Name = "evil\x1b]52;c;aGk=\x07\x1b[2J"
	typeKeys(s, "2")
	if text := s.render(); strings.Contains(text, "\x1b]") || strings.Contains(text, "\x1b[2J") || !strings.Contains(text, "evil") {
		t.Errorf("the name is not harmless: %q", text)
	}
}

// TestTerminalActions: each key asks first, only y gives the order, and it goes to this
// host's agent.
func TestTerminalActions(t *testing.T) {
	var got []string
	path := filepath.Join(t.TempDir(), "socket")
	l, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		got = append(got, r.Method+" "+r.URL.Path)
		fmt.Fprint(w, "{}")
	})}
	go func() { _ = server.Serve(l) }()
	defer server.Close()
	for _, c := range []struct {
		keys []string
		want string
	}{
		{[]string{"p"}, "PUT /v1/pause"},
		{[]string{"d"}, "PUT /v1/drain"},
		{[]string{"enter", "m", "tab"}, "POST /v1/vms/vm1-9/migrate"},
		{[]string{"a"}, "POST /v1/decisions/17/approve"},
		{[]string{"r"}, "POST /v1/decisions/17/reject"},
		{[]string{"s", "down", "down", "down", "w"}, "POST /v1/power/wake/hv4"},
	} {
		ask := func(readOnly bool) *terminal {
			s := newScreen(4)
			apitest.PutToSleep(&s.cluster.Hosts[3])
			s.ctx, s.client, s.readOnly = t.Context(), api.NewClient(path), readOnly
			s.cluster.Hosts[0].Overview.Waiting = []api.Decision{{ID: "17", VMName: "web1"}}
			typeKeys(s, c.keys...)
			return s
		}
		s := ask(false)
		if cmd := typeKeys(s, "n"); cmd != nil || s.question != nil {
			t.Errorf("%v, then n: %v, %v", c.keys, cmd, s.question)
		}
		s = ask(false)
		got = nil
		cmd := typeKeys(s, "y")
		if cmd == nil {
			t.Fatalf("%v, then y gives no order; the screen says %q", c.keys, s.notice)
		}
		s.Update(cmd())
		if len(got) != 1 || got[0] != c.want {
			t.Errorf("%v gives %q, want %q", c.keys, got, c.want)
		}
		if s := ask(true); s.question != nil {
			t.Errorf("%v asks %q although nothing may be changed", c.keys, s.question.action)
		}
	}
	s := newScreen(3)
	if typeKeys(s, "up", "d"); s.question != nil || !strings.Contains(s.notice, "To make changes on") {
		t.Errorf("an order for another host: %v, %q", s.question, s.notice)
	}
}

// TestOperatorChangesTheChosenHost: with a certificate, the order goes to the host of the line, and to no other.
func TestOperatorChangesTheChosenHost(t *testing.T) {
	dialed := make(chan string, 1)
	s := newScreen(3)
	s.ctx, s.isRemote = t.Context(), true
	s.client = api.NewOperatorClient(api.Operator{Name: "ann"}, func(_ context.Context, host string) (net.Conn, error) {
		dialed <- host
		return nil, net.ErrClosed
	})
	typeKeys(s, "up", "d")
	chosen, _ := s.chosenLine()
	if chosen.host == s.cluster.AskedBy || !strings.Contains(s.render(), "away from "+chosen.host+"?") {
		t.Fatalf("%s is chosen:\n%s", chosen.host, s.render())
	}
	typeKeys(s, "y")()
	if got := <-dialed; got != chosen.host {
		t.Errorf("the order for %s went to %q", chosen.host, got)
	}
}

func TestProblemsAndCordonsAreVisibleDuringAMigration(t *testing.T) {
	s := newScreen(3)
	c := *s.cluster
	c.Hosts[2].State = api.HostState{Presence: api.PresenceAlive, Admission: api.AdmissionCordoned, Reason: "ECC errors"}
	c.Problems = []api.HealthProblem{
		{Code: "vm_runs_twice", Severity: api.SeverityCritical, Text: "VM db runs on both hv1 and hv3"},
		{Code: "clock_skew", Severity: api.SeverityWarning},
	}
	s.Update(clusterMsg{cluster: c, at: noon})
	text := ansi.Strip(s.render())
	for _, want := range []string{"runs on both", "clock_skew", "hv3 is cordoned (ECC errors)"} {
		if !strings.Contains(text, want) {
			t.Errorf("the screen lacks %q:\n%s", want, text)
		}
	}
}

func TestQuestionShowsItsSubjectAndClosesWhenThatChanges(t *testing.T) {
	s := newScreen(3)
	s.cluster.Hosts[0].Overview.Waiting = []api.Decision{{ID: "17", VMName: "web1", From: "hv1", To: "hv2"}}
	if typeKeys(s, "a"); !strings.Contains(s.render(), "web1 from hv1 to hv2.") {
		t.Errorf("the question does not name the migration:\n%s", s.render())
	}

	typeKeys(s, "n", "d")
	s.Update(clusterMsg{cluster: *s.cluster, at: noon})
	if s.question == nil {
		t.Fatal("an update without a change has closed the question")
	}

	s.cluster.Hosts[0].State.Admission = api.AdmissionDraining
	s.Update(clusterMsg{cluster: *s.cluster, at: noon})
	if typeKeys(s, "y") != nil {
		t.Error("y replaces the drain of a colleague")
	}

	s.Update(clusterMsg{err: errors.New("no agent answers"), at: noon})
	if typeKeys(s, "p"); s.question != nil {
		t.Error("a question is asked about an old state")
	}
}
