package proxmox

import (
	"context"
	"fmt"
	"io"
	"regexp"
	"slices"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/recovery"
	"headroom/tests/proxmox/judge"
)

// restartGuests is `health --powered-off h0 --restart`. It returns each guest's error.
func (s *simulation) restartGuests(statement api.PowerOffStatement) map[string]string {
	ssh := &operatorSSH{simulation: s}
	runner := recovery.Runner{
		Host:   "h0",
		At:     time.Now(),
		Report: func(recovery.Result) {},
		RunAsRoot: func(ctx context.Context, node, script string, out io.Writer) error {
			return ssh.runAsRoot(ctx, "root", node, script, out)
		},
	}

	errs := map[string]string{}

	plan := s.statePoweredOff(statement)
	s.t.Log(plan.Failure.Guests, plan.Notes)

	if plan.Restarts != nil {
		for _, result := range must(runner.Run(s.ctx, *plan.Restarts)) {
			errs[result.Name] = result.Error
		}
	}

	return errs
}

func (s *simulation) restorePower(node string) {
	s.change(func() { s.offline[node] = false })
	s.hosts[node].boots++
	s.hosts[node].mesh.SetCutOff(false)
	s.startAgent(node)
	time.Sleep(5 * time.Minute)
}

// bringBack is `undrain --return`. It returns each guest's state.
func (s *simulation) bringBack(request api.ReturnRequest) map[string]api.ReturnState {
	for _, node := range []string{"h1", "h2"} {
		s.failOn(s.clientOf(node).ApproveReturn(s.ctx, "h0", api.ReturnApproval{}))
	}

	progress := must(s.clientOf("h0").BeginPartialReturn(s.ctx, request))
	for ; progress.Running; time.Sleep(10 * time.Second) {
		progress = must(s.clientOf("h0").Return(s.ctx))
	}

	states := map[string]api.ReturnState{}
	for _, vm := range progress.VMs {
		s.t.Log(vm.Name, vm.State, vm.Reason)
		states[vm.Name] = vm.State
	}

	return states
}

func TestRestartedGuestsComeHome(t *testing.T) {
	for _, storage := range []judge.Storage{judge.Ceph, judge.ZFS} {
		playSmallSite(t, storage, nil, func(s *simulation) {
			s.cutPower("h0")
			time.Sleep(4 * time.Minute)

			if got := fmt.Sprint(
				s.restartGuests(api.PowerOffStatement{AcceptsDataLoss: true}),
			); got != "map[dns: files: shop:]" {
				t.Fatalf("the errors are %s", got)
			}

			time.Sleep(time.Minute)
			s.restorePower("h0")

			if states := s.bringBack(api.ReturnRequest{DrainedOnly: true}); len(states) > 0 {
				t.Errorf("maintain would bring back %v", states)
			}

			// HA's guest has no failback, and the return of a container would restart it.
			want := map[string]api.ReturnState{"files": api.ReturnDone, "shop": api.ReturnDone, "dns": api.ReturnStays}
			if got := s.bringBack(api.ReturnRequest{}); fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("on %v, the return has %v, want %v", storage, got, want)
			}
		})
	}
}

func TestGuestsComeHomeIfTheNodeReturnsRightAfterTheirRestart(t *testing.T) {
	playSmallSite(t, judge.Ceph, nil, func(s *simulation) {
		s.cutPower("h0")
		time.Sleep(4 * time.Minute)

		s.restartGuests(api.PowerOffStatement{})
		time.Sleep(10 * time.Second)
		s.restorePower("h0")

		states := s.bringBack(api.ReturnRequest{})
		if states["files"] != api.ReturnDone || states["shop"] != api.ReturnDone {
			t.Errorf("the return has %v", states)
		}
	})
}

func TestGuestThatDoesNotStartIsAProblemUntilAcknowledged(t *testing.T) {
	playSmallSite(t, judge.Ceph, nil, func(s *simulation) {
		s.cutPower("h0")
		time.Sleep(4 * time.Minute)
		s.change(func() { s.guests[101].lacksStorage = s.nodeNames() })

		wanted := regexp.MustCompile("^[^;]*storage[^;]*; fix that, and run `qm start 101` on h[12]$")

		errs := s.restartGuests(api.PowerOffStatement{})
		if !wanted.MatchString(errs["files"]) || errs["shop"] != "" {
			t.Fatalf("the errors are %q", errs)
		}

		time.Sleep(2 * time.Minute)
		s.restorePower("h0")
		time.Sleep(5 * time.Minute)
		s.expectProblem(api.ProblemGuestsLeftOff, true)

		owner := s.clientOf(s.guests[101].node)
		must(owner.Acknowledge(s.ctx, api.Acknowledgement{}))
		time.Sleep(2 * time.Minute)
		s.expectProblem(api.ProblemGuestsLeftOff, true)

		must(owner.Acknowledge(s.ctx, api.Acknowledgement{Code: api.ProblemGuestsLeftOff}))
		time.Sleep(5 * time.Minute)
		s.expectProblem(api.ProblemGuestsLeftOff, false)
	})
}

func TestForceSuspendsAntiAffinityForARestart(t *testing.T) {
	simulate(t, listEqualNodes("h0", "h1", "h2"), func(s *simulation) {
		for i, node := range s.nodes {
			s.addVM(fmt.Sprint("web", i), node, false, tagWith("headroom.anti-affinity-group.web"))
		}

		s.startAgents()
		s.cutPower("h0")
		time.Sleep(4 * time.Minute)

		const hint = "To restart web0 against anti-affinity, add --force."

		notes := s.statePoweredOff(api.PowerOffStatement{}).Notes
		if !slices.Contains(notes, hint) {
			t.Errorf("the notes are %q", notes)
		}

		unforced := s.restartGuests(api.PowerOffStatement{})
		forced := s.restartGuests(api.PowerOffStatement{Force: true})

		if len(unforced) > 0 || fmt.Sprint(forced) != "map[web0:]" {
			t.Errorf("without force: %q; with it: %q", unforced, forced)
		}
	})
}
