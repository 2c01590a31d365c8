package proxmox

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent"
	"headroom/agent/api"
	"headroom/tests/proxmox/judge"
)

// playSmallSite has three nodes. h0 runs mail under HA, the VMs files and shop, and the container dns.
// Its VM old is shut off. edit may change that before the agents start.
func playSmallSite(t *testing.T, storage judge.Storage, edit func(*simulation), play func(*simulation)) {
	site := &judge.Site{Version: 9, Storage: storage}
	for _, name := range []string{"h0", "h1", "h2"} {
		site.Nodes = append(site.Nodes, judge.Node{Name: name, MemoryMiB: 32 << 10})
	}

	for i, name := range []string{"mail", "files", "shop", "dns", "old"} {
		g := &judge.Guest{ID: 100 + i, Name: name, Node: "h0", Cores: 2, LimitMiB: 4 << 10, UsedMiB: 4 << 10}
		g.HA.IsOn, g.IsContainer = name == "mail", name == "dns"

		if storage == judge.ZFS {
			g.Replicas = map[string]judge.Replica{"h1": judge.Current}
		}

		site.Guests = append(site.Guests, g)
	}

	simulate(t, site.Nodes, func(s *simulation) {
		s.buildSite(site)
		s.change(func() {
			s.guests[104].stop()
			s.guests[102].config["tags"] = "headroom.priority.high"

			if edit != nil {
				edit(s)
			}
		})
		s.startAgents()
		play(s)
	})
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}

	return value
}

// expectAbsence compares the text of the problem of h0 on both other nodes, and returns the problem.
func (s *simulation) expectAbsence(want string) (found api.HealthProblem) {
	s.t.Helper()

	for _, node := range []string{"h1", "h2"} {
		problems := must(s.clientOf(node).Health(s.ctx)).Problems

		i := slices.IndexFunc(problems, func(p api.HealthProblem) bool { return p.Code == "host_unreachable" })
		if i < 0 || problems[i].Text != want {
			s.t.Fatalf("%s lists %+v, want %q", node, problems, want)
		}

		found = problems[i]
	}

	return found
}

func (s *simulation) statePoweredOff(statement api.PowerOffStatement) api.RestartPlan {
	statement.Host = "h0"
	return must(s.clientOf("h1").StatePoweredOff(s.ctx, statement))
}

func nameAll(guests []*guest) string {
	var list []string
	for _, g := range guests {
		list = append(list, g.name())
	}

	return strings.Join(list, " ")
}

func describeFates(fates []api.GuestFate) string {
	var list []string
	for _, f := range fates {
		list = append(list, fmt.Sprint(f.Name, " ", f.Fate))
	}

	return strings.Join(list, ", ")
}

func TestFromAFailureToTheNodesReturn(t *testing.T) {
	playSmallSite(t, judge.Ceph, nil, func(s *simulation) {
		before := must(s.clientOf("h1").Capacity(s.ctx, api.CapacityQuery{})).Hosts[0].Fates
		if got := describeFates(before); got != "shop operator, dns operator, files operator, mail ha" {
			t.Errorf("before the failure: %s", got)
		}

		s.cutPower("h0")
		time.Sleep(50 * time.Second)

		if plan := s.statePoweredOff(api.PowerOffStatement{}); len(plan.Commands) > 0 || len(plan.Notes) == 0 {
			t.Errorf("the commands do not wait for HA: %+v", plan)
		}

		time.Sleep(130 * time.Second)
		s.expectAbsence(
			"it is powered off, as an operator has stated on h1; down: dns, files, shop; recovered: mail on h1",
		)

		commands := s.statePoweredOff(api.PowerOffStatement{}).Commands

		for _, name := range []string{"files", "old"} {
			placed := must(s.clientOf("h2").Place(s.ctx, api.PlaceRequest{Name: name, VCPUs: 2, MemoryMiB: 4096}))
			if host := placed.VMs[0].Best.Host; host != "h0" {
				t.Errorf("place sends %s to %s", name, host)
			}
		}

		run := s.runShell("h2", commands)
		if nameAll(run.started) != "shop dns files" || run.output != "" || len(run.harms) > 0 {
			t.Fatalf("started %q: %v %s", nameAll(run.started), run.harms, run.output)
		}

		time.Sleep(time.Minute)

		if again := s.statePoweredOff(api.PowerOffStatement{}); len(again.Commands) > 0 {
			t.Errorf("there are commands for running guests: %q", again.Commands)
		}

		recoveries := must(s.clientOf("h1").Migrations(s.ctx, api.Query{VM: "mail"}))
		if len(recoveries) != 1 || recoveries[0].Summary != "HA restarted it after the failure of h0" {
			t.Errorf("migrations: %+v", recoveries)
		}

		s.change(func() { s.offline["h0"] = false })
		s.hosts["h0"].mesh.SetCutOff(false)
		s.startAgent("h0")
		time.Sleep(2 * time.Minute)

		if failures := must(s.clientOf("h1").Health(s.ctx)).Failures; len(failures) > 0 {
			t.Errorf("after the return: %+v", failures)
		}

		period := api.Period{From: time.Now().Add(-time.Hour), To: time.Now()}

		past := must(s.clientOf("h0").Incidents(s.ctx, "", period)).Failures
		if len(past) != 1 || past[0].Until.IsZero() || len(past[0].Guests) != 4 {
			t.Errorf("incidents: %+v", past)
		}
	})
}

func TestFencingProvesThatAllGuestsAreDown(t *testing.T) {
	playSmallSite(t, judge.Ceph, nil, func(s *simulation) {
		s.cutNetwork("h0")
		time.Sleep(3 * time.Minute)

		const want = "it is offline, and HA has fenced it; down: dns, files, shop; recovered: mail on h1"
		if p := s.expectAbsence(want); strings.Contains(p.Remedy, "systemctl") {
			t.Errorf("the remedy is %q", p.Remedy)
		}

		s.hosts["h1"].stopAgent()
		s.hosts["h2"].stopAgent()
		time.Sleep(statisticsLifetime)
		s.startAgent("h1")
		s.startAgent("h2")
		time.Sleep(3 * time.Minute)
		s.expectAbsence(want)
	})
}

// HA also moves a stopped guest, but its node holds no watchdog, and runs on.
func TestRecoveryOfAStoppedGuestProvesNothing(t *testing.T) {
	stopMail := func(s *simulation) {
		s.guests[100].stop()
		s.guests[100].haState = "stopped"
	}

	playSmallSite(t, judge.Ceph, stopMail, func(s *simulation) {
		s.cutNetwork("h0")
		time.Sleep(4 * time.Minute)
		s.expectAbsence("Proxmox VE calls it offline; unknown: dns, files, shop")

		s.change(func() { s.rights = auditorRights })

		failures := must(s.assessThrough("h1")).Capacity.Failures
		if len(failures) != 1 ||
			failures[0].Summarize(400) != "Proxmox VE calls it offline; unknown: dns, files, shop" {
			t.Errorf("an assessment finds %+v", failures)
		}
	})
}

func (s *simulation) assessThrough(node string) (api.AssessResult, error) {
	access := api.AssessAccess{URL: node, Token: token, Transport: directTransport{s.newHandler(node)}}
	return agent.AssessProxmox(s.ctx, api.AssessRequest{AssessAccess: access, NoteProgress: func(string) {}})
}

// A guest of HA that migrates while the agent is stopped must not pass for a recovery later.
func TestStoppedAgentIsNoFailure(t *testing.T) {
	playSmallSite(t, judge.Ceph, nil, func(s *simulation) {
		s.hosts["h0"].stopAgent()
		s.change(func() { s.acceptHARequest(s.guests[100], "h2") })
		time.Sleep(3 * time.Minute)
		s.expectAbsence("its agent is stopped or unreachable, but Proxmox VE calls the host online")

		for _, host := range []string{"h0", "h2"} {
			_, err := s.clientOf("h1").StatePoweredOff(s.ctx, api.PowerOffStatement{Host: host})
			if !errors.Is(err, api.ErrConflict) {
				t.Errorf("the statement about %s: %v", host, err)
			}
		}

		s.change(func() { s.guests[101].config["tags"] = "headroom.host.must-not.h1" })
		s.cutNetwork("h0")
		time.Sleep(3 * time.Minute)
		s.expectAbsence("Proxmox VE calls it offline; unknown: dns, files, shop")

		s.cutPower("h0")

		run := s.runShell("h1", s.statePoweredOff(api.PowerOffStatement{}).Commands)
		if nameAll(run.started) != "shop dns files" || s.guests[101].node != "h2" {
			t.Errorf("started %q, and files is on %s", nameAll(run.started), s.guests[101].node)
		}
	})
}

func TestReplicasAndTerraformNeedTheirConsents(t *testing.T) {
	holdFiles := func(s *simulation) { s.guests[101].config["tags"] = "terraform" }

	playSmallSite(t, judge.ZFS, holdFiles, func(s *simulation) {
		s.change(func() { s.containers[103].config["lock"] = "migrate" })
		s.cutPower("h0")
		time.Sleep(3 * time.Minute)

		for _, step := range []struct {
			statement api.PowerOffStatement
			want      string
		}{
			{api.PowerOffStatement{}, ""},
			{api.PowerOffStatement{AcceptsTerraform: true}, ""},
			{api.PowerOffStatement{AcceptsDataLoss: true}, "shop"},
			{api.PowerOffStatement{AcceptsDataLoss: true, AcceptsTerraform: true}, "files"},
		} {
			plan := s.statePoweredOff(step.statement)
			if run := s.runShell(
				"h2",
				plan.Commands,
			); nameAll(run.started) != step.want || run.output != "" ||
				run.harms != nil {
				t.Errorf("%+v starts %q: %v %s", step.statement, nameAll(run.started), run.harms, run.output)
			}

			for _, g := range plan.Failure.Guests {
				if g.Fate == api.FateOperator &&
					(g.Host != "h1" || g.DataLossS == nil || *g.DataLossS < 120 || *g.DataLossS > 180) {
					t.Errorf("its replica on h1 was two minutes old: %+v", g)
				}
			}
		}
	})
}

func TestRestartCommandsCheckAgain(t *testing.T) {
	playSmallSite(t, judge.Ceph, nil, func(s *simulation) {
		s.cutPower("h0")
		time.Sleep(3 * time.Minute)

		commands := s.statePoweredOff(api.PowerOffStatement{}).Commands
		expectRefusal := func(node, why string, edit ...func(string)) {
			t.Helper()

			run := s.runShell(node, commands, edit...)
			if len(run.moved)+len(run.started) > 0 || strings.Count(run.output, why) != 3 {
				t.Fatalf("%s: moved %q, started %q:\n%s", why, nameAll(run.moved), nameAll(run.started), run.output)
			}
		}
		replace := func(old, replacement string) func(string) {
			return func(root string) {
				path := filepath.Join(root, ".members")
				text := strings.ReplaceAll(string(must(os.ReadFile(path))), old, replacement)
				must(0, writeFile(path, text))
			}
		}

		expectRefusal("h0", "this node has no quorum")
		expectRefusal("h0", "h0 is online", replace(`"quorate": 0`, `"quorate": 1`)) // after pvecm expected 1
		expectRefusal("h1", "this is no node of", replace(clusterName, "staging"))
		expectRefusal("h1", "this is no node of", func(root string) { must(0, os.RemoveAll(root)) })
		expectRefusal("h1", "is offline", replace(`"online": 1`, `"online": 0`))

		s.change(func() { s.offline["h2"] = true })
		expectRefusal("h1", "this node has no quorum")

		s.change(func() { s.offline["h0"], s.offline["h2"] = false, false })
		expectRefusal("h1", "h0 is online")

		failure := s.outages["h0"]
		s.change(func() { s.offline["h0"], s.outages["h0"] = true, outage{since: time.Now().Add(time.Second)} })
		expectRefusal("h1", "h0 has been online again")
		s.change(func() { s.outages["h0"] = failure })

		expectRefusal("h1", "it is locked", func(root string) {
			for _, config := range must(filepath.Glob(root + "/nodes/h0/*/*.conf")) {
				must(0, writeFile(config, "lock: migrate\n"))
			}
		})

		if run := s.runShell("h1", commands); len(run.started) != 3 {
			t.Fatalf("started %q:\n%s", nameAll(run.started), run.output)
		}

		expectRefusal("h2", "it is no longer on h0")

		for _, node := range s.nodes {
			s.hosts[node].stopAgent()
		}

		time.Sleep(16 * time.Minute)
		expectRefusal("h1", "these commands have expired")
	})
}

func TestRandomFailures(t *testing.T) {
	for _, seed := range []uint64{1, 4} {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := PlayFailure(t, seed, io.Discard)
			if len(r.Unnamed)+len(r.FalseDown)+len(r.Unsafe)+len(r.WrongFates) > 0 || r.Restored < r.Restorable {
				t.Errorf("%+v", r)
			}
		})
	}
}
