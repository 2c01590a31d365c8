package proxmox

import (
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/proxmox/judge"
)

func listEqualNodes(names ...string) (nodes []judge.Node) {
	for _, name := range names {
		nodes = append(nodes, judge.Node{Name: name, MemoryMiB: 8192})
	}
	return nodes
}

// expectNeededVoters takes "" for a cluster that has N+1.
func (s *simulation) expectNeededVoters(scenario api.Scenario, want string) {
	s.t.Helper()
	c, err := s.operator.Capacity(s.ctx, api.CapacityQuery{Scenario: scenario})
	s.failOn(err)
	isOK := want == ""
	if c.Fits != isOK || strings.HasPrefix(c.Summary(), "N+1 OK") != isOK {
		s.t.Errorf("%v: fits %t: %s", scenario, c.Fits, c.Summary())
	}
	if strings.Join(c.NeededForQuorum, " ") != want {
		s.t.Errorf("%v: the quorum needs %v, want %q", scenario, c.NeededForQuorum, want)
	}
	if slices.ContainsFunc(c.Hosts, func(l api.Loss) bool { return !l.Fits }) {
		s.t.Errorf("%v: the capacity is said to be short: %+v", scenario, c.Hosts)
	}
}

func TestTwoAgentsLackNPlus1UntilAQDeviceVotes(t *testing.T) {
	simulate(t, listEqualNodes("h0", "h1"), func(s *simulation) {
		s.startAgents()
		s.expectNeededVoters(api.Scenario{}, "h0 h1")
		s.expectNeededVoters(api.Scenario{AddHosts: 1}, "")
		time.Sleep(7 * time.Minute)
		health, err := s.operator.Health(s.ctx)
		s.failOn(err)
		if p := health.Problems; len(p) != 1 || p[0].Code != "n_plus_1_lost" || p[0].Subject != "quorum" || !strings.Contains(p[0].Remedy, "QDevice") {
			t.Errorf("health lists %+v", p)
		}
		s.change(func() { s.hasQDevice = true })
		time.Sleep(6 * time.Minute)
		s.expectNeededVoters(api.Scenario{}, "")
		s.expectProblem("n_plus_1_lost", false)
	})
}

func TestThreeAgentsNeedAllNodesForNPlus1(t *testing.T) {
	simulate(t, listEqualNodes("h0", "h1", "h2"), func(s *simulation) {
		s.change(func() { s.offline["h2"] = true })
		s.startAgent("h0")
		s.startAgent("h1")
		time.Sleep(2 * time.Minute)
		s.expectNeededVoters(api.Scenario{}, "h0 h1")
		s.change(func() { s.offline["h2"] = false })
		s.startAgent("h2")
		time.Sleep(2 * time.Minute)
		s.expectNeededVoters(api.Scenario{}, "")
		s.expectNeededVoters(api.Scenario{Without: []string{"h1"}}, "h0 h2")
	})
}

func TestAgentsHonourTwoNodeOnlyForNPlus1(t *testing.T) {
	simulate(t, listEqualNodes("h0", "h1"), func(s *simulation) {
		for _, n := range s.hosts {
			n.kernel.writeFile("etc/corosync/corosync.conf", "quorum {\n  provider: corosync_votequorum\n  two_node: 1\n}\n")
		}
		s.startAgents()
		s.expectNeededVoters(api.Scenario{}, "")
		if plan, err := s.operator.PreviewDrain(s.ctx, api.DrainRequest{}); err != nil || plan.Quorum.Risk == "" {
			t.Errorf("a reboot relies on two_node: %+v, %v", plan.Quorum, err)
		}
	})
}
