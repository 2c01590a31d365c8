package proxmox

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/proxmox/judge"
)

var containerNodes = []judge.Node{{Name: "h0", MemoryMiB: 64 << 10}, {Name: "h1", MemoryMiB: 20 << 10}, {Name: "h2", MemoryMiB: 16 << 10}}

func (s *simulation) failOn(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// addContainers starts ct0, ct1 and so on at h0, each with a limit of 8 GiB. The first two must keep apart.
func (s *simulation) addContainers(count, usedMiB int) {
	for i := range count {
		s.failOn(s.addContainer(dns+i, func(g *guest) {
			g.config["hostname"], g.memoryMiB, g.usedMiB = fmt.Sprint("ct", i), 8<<10, usedMiB
			if i < 2 {
				g.config["tags"] = "headroom.anti-affinity.group+dns"
			}
		}))
	}
}

// drainContainers drains h0, and checks that it does what its dry run has said.
func (s *simulation) drainContainers() (plan api.DrainPlan) {
	client, request := s.clientOf("h0"), api.DrainRequest{RestartContainers: true}
	plan, err := client.PreviewDrain(s.ctx, request)
	s.failOn(err)
	_, err = client.OrderDrain(s.ctx, request)
	s.failOn(err)
	time.Sleep(3 * time.Minute)
	if drain, err := client.Drain(s.ctx); err != nil || drain.Done() != plan.Fits {
		s.t.Errorf("the dry run fits: %t; the drain: %+v, %v", plan.Fits, drain, err)
	}
	s.change(func() {
		for _, g := range s.containers {
			isAsPlanned := func(m api.DrainMove) bool { return m.Name == g.config["hostname"] && cmp.Or(m.To, "h0") == g.node }
			if !slices.ContainsFunc(plan.Moves, isAsPlanned) || g.process == nil {
				s.t.Errorf("%d is on %s after %+v", g.vmid, g.node, plan.Moves)
			}
		}
		if s.containers[dns].node == s.containers[dns+1].node {
			s.t.Errorf("the group shares %s", s.containers[dns].node)
		}
	})
	return plan
}

func TestContainersGetOneAnswer(t *testing.T) {
	for usedMiB, fits := range map[int]bool{100: true, 5000: false} {
		simulate(t, containerNodes, func(s *simulation) {
			s.addContainers(8, usedMiB)
			s.startAgents()
			if capacity, err := s.operator.Capacity(s.ctx, api.CapacityQuery{}); err != nil || capacity.Fits != fits || capacity.Hosts[0].Containers != 8 {
				t.Errorf("N+1 with %d MiB each: %+v, %v", usedMiB, capacity, err)
			}
			if rules, err := s.operator.CheckRules(s.ctx, ""); err != nil || len(rules.Rules) != 2 {
				t.Errorf("%+v, %v", rules, err)
			}
			if plan := s.drainContainers(); plan.Fits != fits {
				t.Errorf("dry run with %d MiB each: %+v", usedMiB, plan)
			}
		})
	}
}

func TestContainerWithAReusedNumberDoesNotReturn(t *testing.T) {
	simulate(t, containerNodes, func(s *simulation) {
		s.addContainers(2, 100)
		s.startAgents()
		s.drainContainers()
		var node string
		s.change(func() {
			node = s.containers[dns].node
			s.containers[dns].stop()
		})
		s.failOn(s.addContainer(dns, func(g *guest) { g.node, g.config["hostname"] = node, "ct0" }))
		home := s.clientOf("h0")
		_, err := home.SetDrain(s.ctx, false, "")
		s.failOn(err)
		for _, node := range []string{"h1", "h2"} {
			s.failOn(s.clientOf(node).ApproveReturn(s.ctx, "h0", api.ReturnApproval{}))
		}
		_, err = home.BeginReturn(s.ctx)
		s.failOn(err)
		time.Sleep(time.Minute)
		state, err := home.Return(s.ctx)
		t.Logf("%+v", state)
		s.change(func() {
			if err != nil || state.Running || s.containers[dns].node != node || s.containers[dns+1].node != "h0" {
				t.Errorf("the stranger is on %s, and ct1 on %s: %v", s.containers[dns].node, s.containers[dns+1].node, err)
			}
		})
	})
}

// startNoisyContainer lets ct0 take the CPUs of h0 from the VM web.
func (s *simulation) startNoisyContainer() {
	s.addContainers(2, 700)
	s.change(func() { s.containers[dns].cores, s.containers[dns].meanCPU = judge.NodeCores, 0.01 })
	s.failOn(s.addGuest(web, "web", func(g *guest) { g.cores, g.meanCPU, g.memoryMiB = judge.NodeCores/2, 0.9, 2048 }))
	s.startAgents()
	s.change(func() { s.containers[dns].meanCPU = 0.9 })
	time.Sleep(4 * time.Minute)
}

func TestVMLeavesANoisyContainer(t *testing.T) {
	simulate(t, containerNodes, func(s *simulation) {
		s.startNoisyContainer()
		found, err := s.operator.Diagnose(s.ctx, "web", api.Period{From: time.Now().Add(-10 * time.Minute), To: time.Now()})
		blames := func(i api.Incident) bool { return i.Cause == api.IncidentNeighbour && i.Consumers[0].Name == "ct0" }
		if err != nil || !slices.ContainsFunc(found.Incidents, blames) {
			t.Errorf("%+v, %v", found, err)
		}
		if forecast, err := s.clientOf("h0").Forecast(s.ctx, fmt.Sprint(dns)); err != nil || !forecast.CPU.Ready {
			t.Errorf("%+v, %v", forecast, err)
		}
		_, err = s.clientOf("h0").SetMode(s.ctx, "auto")
		s.failOn(err)
		time.Sleep(5 * time.Minute)
		s.change(func() {
			if s.guests[web].node == "h0" || s.containers[dns].node != "h0" || s.containers[dns+1].node != "h0" {
				t.Errorf("web is on %s, and the containers on %s and %s", s.guests[web].node, s.containers[dns].node, s.containers[dns+1].node)
			}
		})
	})
}
