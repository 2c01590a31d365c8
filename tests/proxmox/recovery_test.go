package proxmox

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/proxmox/judge"
)

func (s *simulation) checkCapacity() api.Capacity {
	capacity, err := s.operator.Capacity(s.ctx, api.CapacityQuery{})
	s.failOn(err)
	return capacity
}

// findFailoverProblem returns the text of health's problem with a subject; empty: it has none.
func (s *simulation) findFailoverProblem(subject string) string {
	health, err := s.operator.Health(s.ctx)
	s.failOn(err)

	for _, p := range health.Problems {
		if p.Code == string(api.CauseFailoverLost) && p.Subject == subject {
			return p.Text
		}
	}
	return ""
}

func TestNPlus1FollowsHAToANodeWithoutTheReplica(t *testing.T) {
	for version, want := range map[int]string{
		8: "ha-manager groupadd recover-vm-100 --nodes 'h0,h1' --restricted 1; ha-manager set vm:100 --group recover-vm-100",
		9: "ha-manager rules add node-affinity recover-vm-100 --resources vm:100 --nodes 'h0,h1' --strict 1",
	} {
		t.Run(fmt.Sprint(version), func(t *testing.T) {
			simulate(t, equalNodes, func(s *simulation) {
				site := newPartlyReplicatedSite()
				site.Version = version
				s.buildSite(site)
				s.startAgents()
				time.Sleep(15 * time.Minute)

				capacity := s.checkCapacity()
				expectAnswer(capacity.Summary(), nil)(t, "N+1 not met", "mail")
				expectAnswer(capacity.Hosts[0].Explain("h0"), nil)(t, "HA may send mail to h2: it has no replica there")
				expectAnswer(s.findFailoverProblem(api.SubjectHARecovery), nil)(t, "mail")
				if got := strings.Join(capacity.HACommands, "; "); got != want || capacity.Fits {
					t.Fatalf("fits: %v; the commands are %q, want %q", capacity.Fits, got, want)
				}

				for _, command := range capacity.HACommands {
					s.change(func() { s.failOn(s.runHAManager(command)) })
				}
				s.expectNodes(15*time.Minute, "h0", "h1")
				if after, problem := s.checkCapacity(), s.findFailoverProblem(api.SubjectHARecovery); !after.Verdict.IsOK() || problem != "" {
					t.Errorf("with the printed rule: %s %s", after.Summary(), problem)
				}

				s.hosts["h0"].stopAgent()
				s.change(func() { s.failNode("h0") })
				time.Sleep(3 * time.Minute)
				s.change(func() {
					if mail := s.guests[100]; mail.process == nil {
						t.Errorf("mail is down on %s: %v", mail.node, mail.startFailure)
					}
				})
			})
		})
	}
}

func TestWhatIfSendsNoGuestToARemovedNode(t *testing.T) {
	simulate(t, equalNodes, func(s *simulation) {
		s.buildSite(newPartlyReplicatedSite())
		s.startAgents()

		without := must(s.operator.Capacity(s.ctx, api.CapacityQuery{Scenario: api.Scenario{Without: []string{"h2"}}}))
		if loss := without.Hosts[0]; len(loss.Endangered)+len(without.HACommands) > 0 || len(loss.Fates) == 0 {
			t.Errorf("without h2: %+v %q", loss, without.HACommands)
		}
	})
}

// stopUnderHA sets the requested state "stopped". The caller holds s.mu.
func (s *simulation) stopUnderHA(vmid int) {
	s.guests[vmid].stop()
	s.guests[vmid].haState = "stopped"
}

// mail (100) needs a rule. wiki (101) is stopped, and vm:999 was removed from HA.
func TestHAAcceptsThePrintedCommandsBesideOtherRules(t *testing.T) {
	newNodeRule := func(name, resources string) object {
		return object{"rule": name, "type": "node-affinity", "resources": resources, "nodes": "h0,h1,h2"}
	}
	newPairRule := func(affinity string) object {
		return object{"rule": "pair", "type": "resource-affinity", "affinity": affinity, "resources": "vm:100,vm:101"}
	}
	disabled := newNodeRule("recover-vm-100", "vm:100")
	disabled["disable"] = 1
	preferring := newNodeRule("r", "vm:100")
	preferring["nodes"] = "h0,h2"

	for name, rules := range map[string][]object{
		"a disabled rule has the name":   {disabled},
		"a stopped partner":              {newNodeRule("r", "vm:100,vm:101"), newPairRule("positive")},
		"apart from a stopped guest":     {preferring, newPairRule("negative")},
		"a rule names a former resource": {newNodeRule("r", "vm:100,vm:999")},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, equalNodes, func(s *simulation) {
				site := newPartlyReplicatedSite()
				site.Guests[1] = newHAGuest(101, "wiki", "h2")
				s.buildSite(site)
				s.change(func() {
					s.stopUnderHA(101)
					s.rules = rules
				})
				s.startAgents()

				commands := s.checkCapacity().HACommands
				for _, command := range commands {
					s.change(func() { s.failOn(s.runHAManager(command)) })
				}
				time.Sleep(2 * time.Minute)

				if after := s.checkCapacity(); len(commands) == 0 || !after.Verdict.IsOK() {
					t.Errorf("after %q: %s", commands, after.Summary())
				}
			})
		})
	}
}

// The large guests would go to different nodes, but the stopped one between them takes its turn.
func TestStoppedGuestShiftsHAsChoice(t *testing.T) {
	simulate(t, equalNodes, func(s *simulation) {
		site := newFilledSite(judge.Basic, 2, 4, 4)
		site.Guests[1].ID = 121
		site.Guests = append(site.Guests, newHAGuest(120, "spare", "h0"))
		s.buildSite(site)
		s.change(func() { s.stopUnderHA(120) })
		s.startAgents()
		time.Sleep(10 * time.Minute)

		capacity, isHarmful := s.checkCapacity(), false
		s.change(func() { isHarmful = len(s.rehearseFailure("h0", "")) > 0 })
		if got := readRecoveryVerdict(&capacity, "h0"); got != judge.Warned || !isHarmful {
			t.Errorf("a guest dies: %v; the verdict is %q: %s", isHarmful, got, capacity.Summary())
		}
	})
}

// Two nodes with a QDevice need no rule, since HA has only one choice.
func TestTwoReplicatingNodesNeedNoRule(t *testing.T) {
	simulate(t, equalNodes[:2], func(s *simulation) {
		site := newPartlyReplicatedSite()
		site.Nodes = equalNodes[:2]
		s.buildSite(site)
		s.change(func() { s.hasQDevice = true })
		s.startAgents()

		var casualties []casualty
		s.change(func() { casualties = s.rehearseFailure("h0", "") })
		if capacity := s.checkCapacity(); !capacity.Verdict.IsOK() || len(capacity.HACommands)+len(casualties) > 0 {
			t.Errorf("%s %q; down: %v", capacity.Summary(), capacity.HACommands, casualties)
		}
	})
}

func TestHARecoveryChangesNeitherRunwayNorSpareHosts(t *testing.T) {
	answers := map[bool]string{}
	for _, isUnderHA := range []bool{false, true} {
		simulate(t, equalNodes, func(s *simulation) {
			site := newPartlyReplicatedSite()
			site.Guests[0].HA.IsOn = isUnderHA
			s.buildSite(site)
			s.startAgents()

			capacity := s.checkCapacity()
			if capacity.Fits == isUnderHA {
				t.Errorf("under HA: %v, but: %s", isUnderHA, capacity.Summary())
			}
			answers[isUnderHA] = fmt.Sprint(capacity.Runway.Summary(), capacity.Runway.DescribeMargin(), capacity.Runway.DescribeRemedy(), capacity.More)
		})
	}

	if answers[false] != answers[true] {
		t.Errorf("without HA: %s\nwith HA: %s", answers[false], answers[true])
	}
}

// The assessment runs the agents' code, and can vary the nodes' hardware.
func TestAssessmentNamesEachReasonWhyHAsChoiceCannotStartAGuest(t *testing.T) {
	for want, edit := range map[string]func(h2 *hardware, db *guest){
		"": func(*hardware, *guest) {},
		"vmbr0": func(h2 *hardware, db *guest) {
			h2.lacksBridge, db.config["net0"] = true, "virtio=BC:24:11:00:00:01,bridge=vmbr0"
		},
		"vCPUs":                   func(h2 *hardware, _ *guest) { h2.cores, h2.threads = 4, 4 },
		"that node has 12 GiB in": func(h2 *hardware, _ *guest) { h2.memoryMiB = 12 << 10 },
	} {
		t.Run(want, func(t *testing.T) {
			simulate(t, equalNodes, func(s *simulation) {
				db := newHAGuest(100, "db", "h0")
				db.LimitMiB, db.UsedMiB = 16<<10, 16<<10
				s.buildSite(&judge.Site{Version: 9, Storage: judge.Ceph, Nodes: equalNodes, Guests: []*judge.Guest{db}})
				s.change(func() {
					h2 := s.hardware["h2"]
					edit(&h2, s.guests[100])
					s.hardware["h2"], s.rights = h2, auditorRights
				})

				result, err := s.assessWithoutAgents(s.ctx, 0)
				s.failOn(err)
				if capacity := result.Capacity; capacity.Fits != (want == "") {
					t.Fatalf("%s %q", capacity.Summary(), capacity.Hosts[0].Explain("h0"))
				}
				if want != "" {
					expectAnswer(result.Capacity.Hosts[0].Explain("h0"), nil)(t, "HA may send db to h2", want)
					expectAnswer(result.Capacity.HACommands, nil)(t, "--nodes 'h0,h1'")
				}
			})
		})
	}
}

func TestHARecoveryKnowsStorageAndCordonedNodes(t *testing.T) {
	simulate(t, equalNodes, func(s *simulation) {
		s.buildSite(&judge.Site{Version: 9, Storage: judge.Ceph, Nodes: equalNodes,
			Guests: []*judge.Guest{newHAGuest(100, "db", "h0"), newHAGuest(101, "web", "h0")}})
		s.change(func() { s.guests[100].lacksStorage = []string{"h2"} })
		s.startAgents()
		_, err := s.clientOf("h2").OrderDrain(s.ctx, api.DrainRequest{})
		s.failOn(err)
		time.Sleep(time.Minute)

		loss := s.checkCapacity().Hosts[0]
		if !slices.Equal(loss.ListEndangered(), []string{"db"}) {
			t.Errorf("only db cannot start on the drained h2, but: %q", loss.ExplainRecovery())
		}
	})
}

func TestNodeWithoutAgentLeavesHARecoveryUnknown(t *testing.T) {
	simulate(t, equalNodes[:2], func(s *simulation) {
		s.buildSite(&judge.Site{Version: 9, Storage: judge.Ceph, Nodes: equalNodes, Guests: []*judge.Guest{newHAGuest(100, "db", "h0")}})
		s.change(func() { s.nodes = append(s.nodes, "h2") })
		s.startAgent("h0")
		s.startAgent("h1")
		time.Sleep(15 * time.Minute)

		capacity := s.checkCapacity()
		if capacity.Verdict.State != api.VerdictUnknown || s.findFailoverProblem(api.SubjectHARecovery) != "" {
			t.Errorf("the verdict is %+v, want unknown and no alarm", capacity.Verdict)
		}
		expectAnswer(capacity.Verdict, nil)(t, "HA may restart guests on h2")

		if len(capacity.HACommands) > 0 {
			t.Errorf("these rules would exclude h2 for good: %q", capacity.HACommands)
		}
		if endangered := capacity.Hosts[0].Endangered; len(endangered) != 1 || !endangered[0].LacksAgent {
			t.Errorf("the missing agent is not named: %+v", endangered)
		}
	})
}

// newFilledSite divides 36 of each node's 64 GiB among so many guests.
func newFilledSite(scheduler judge.Scheduler, counts ...int) *judge.Site {
	site := &judge.Site{Version: 9, Storage: judge.Ceph, Scheduler: scheduler, Nodes: equalNodes}
	for i, count := range counts {
		for range count {
			id := 100 + len(site.Guests)
			g := newHAGuest(id, fmt.Sprint("vm", id), equalNodes[i].Name)
			g.Cores, g.LimitMiB, g.UsedMiB = 2, 36<<10/count, 36<<10/count
			site.Guests = append(site.Guests, g)
		}
	}
	return site
}
