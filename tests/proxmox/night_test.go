package proxmox

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/rolling"
	"headroom/internal/units"
	"headroom/tests/proxmox/judge"
)

// night is a rolling maintenance of three nodes, with HA's maintenance mode and a reboot of each.
type night struct {
	*operatorSSH

	options rolling.Options
	store   *rolling.FileStore
	// bootTime is how long a node is away, and agentDelay how long after corosync its agent starts.
	bootTime, agentDelay time.Duration
	// rebooted has the nodes in their order.
	rebooted []string
}

func playNight(t *testing.T, play func(*night)) {
	simulate(t, listEqualNodes("h0", "h1", "h2"), func(s *simulation) {
		store := must(rolling.OpenFile(filepath.Join(s.dir, "run.json")))
		defer store.Close()

		n := &night{
			operatorSSH: &operatorSSH{simulation: s},
			store:       store,
			bootTime:    2 * time.Minute,
			agentDelay:  10 * time.Second,
		}
		n.options = rolling.Options{Timeout: 30 * time.Minute, Reboots: true, RunAsRoot: n.runAsRoot, Update: n.reboot}
		n.options.Drain.ForS = 900
		s.change(func() { s.isTidy = true })

		play(n)

		if len(n.harms) > 0 {
			t.Errorf("harms: %q", n.harms)
		}
	})
}

// addVM starts one on shared storage. edit may be nil.
func (s *simulation) addVM(name, node string, isUnderHA bool, edit func(*guest)) *guest {
	spec := &judge.Guest{ID: 100 + len(s.guests), Node: node, Cores: 1, LimitMiB: 1 << 10, UsedMiB: 1 << 10}
	spec.HA = judge.HA{IsOn: isUnderHA, HasFailback: true}

	s.failOn(s.addGuest(spec.ID, name, func(g *guest) {
		configureGuest(g, spec)
		g.config["scsi0"] = fmt.Sprintf("nas:%d/vm-%[1]d-disk-0.raw,size=8G", spec.ID)

		if edit != nil {
			edit(g)
		}
	}))
	s.change(func() {
		s.ha.isRunning = s.ha.isRunning || isUnderHA
		s.configureHA(s.guests[spec.ID], spec)
	})

	return s.guests[spec.ID]
}

func passDevice(g *guest) { g.config["hostpci0"], g.devices = "0000:01:00", []string{"hostpci0"} }

// reboot does nothing for a node that it has rebooted, as the guide asks of --exec.
func (n *night) reboot(_ context.Context, host rolling.Target) error {
	if slices.Contains(n.rebooted, host.Name) {
		return nil
	}

	n.rebooted = append(n.rebooted, host.Name)
	n.hosts[host.Name].stopAgent()
	n.change(func() {
		for _, g := range n.listRunningOn(host.Name) {
			n.harms = append(n.harms, "the reboot has killed "+g.name())
		}

		n.offline[host.Name] = true
		n.stopGuestsOn(host.Name)
	})
	time.Sleep(n.bootTime)

	n.change(func() { n.offline[host.Name] = false })
	time.Sleep(n.agentDelay)
	n.change(func() { n.hosts[host.Name].boots++ })
	n.startAgent(host.Name)

	return nil
}

func (n *night) newConductor() *rolling.Conductor {
	report := func(host, text string) { n.t.Log(time.Now().Format(time.TimeOnly), host, text) }

	return &rolling.Conductor{Client: n.operator, Store: n.store, Options: n.options, Report: report}
}

func (n *night) expectRunning(g *guest, node string, isUnderHA bool) {
	n.t.Helper()
	n.change(func() {
		if g.process == nil || g.node != node || g.isIgnored || (g.haState != "") != isUnderHA {
			n.t.Errorf(
				"%s is on %s; running: %t; HA: %q, ignored: %t",
				g.name(),
				g.node,
				g.process != nil,
				g.haState,
				g.isIgnored,
			)
		}
	})
}

// noteLastBackup gives each node the task of yesterday's run.
func (n *night) noteLastBackup(job backupJob, lasted time.Duration) {
	n.change(func() {
		for _, node := range n.nodes {
			t := n.addTask(node, "vzdump", rootUser, 0)
			t.begun = job.runsAt.Add(-units.Day)
			t.status, t.ended = "OK", t.begun.Add(lasted)
		}
	})
}

func TestMaintainStopsOnlyNamedGuestsThatCannotLeave(t *testing.T) {
	for _, isUnderHA := range []bool{false, true} {
		t.Run(fmt.Sprint("HA ", isUnderHA), func(t *testing.T) {
			playNight(t, func(n *night) {
				gpu := n.addVM("gpu", "h0", isUnderHA, passDevice)
				web := n.addVM("web", "h0", isUnderHA, nil)
				n.startAgents()
				n.options.Hosts = []string{"h0"}

				_, err := n.newConductor().Run(n.ctx)
				expectAnswer(fmt.Sprint(err), nil)(t, "with --stop 100")

				n.options.Stop = []string{"*"}
				if stops := must(n.newConductor().Preview(n.ctx)).Hosts[0].Stops; len(stops) != 1 ||
					stops[0].DowntimeS <= 0 {
					t.Errorf("the dry run would stop %+v", stops)
				}

				must(n.newConductor().Run(n.ctx))
				n.expectRunning(gpu, "h0", isUnderHA)
				n.expectRunning(web, "h0", isUnderHA)

				if nameAll(n.shutDown) != "gpu" || len(n.rebooted) != 1 {
					t.Errorf("shut down: %q; rebooted: %q", nameAll(n.shutDown), n.rebooted)
				}
			})
		})
	}
}

func TestMaintainForcesNoGuestOff(t *testing.T) {
	playNight(t, func(n *night) {
		willing := n.addVM("willing", "h0", false, passDevice)
		deaf := n.addVM("deaf", "h0", true, passDevice)
		n.change(func() { deaf.refusesShutdown = true })
		n.startAgents()
		n.options.Hosts, n.options.Stop = []string{"h0"}, []string{"willing", "101"}

		_, err := n.newConductor().Run(n.ctx)
		expectAnswer(fmt.Sprint(err), nil)(t, "deaf has not shut down", "forces no guest off")
		n.expectRunning(willing, "h0", false)

		must(n.newConductor().Abort(n.ctx))
		n.expectRunning(deaf, "h0", true)

		if len(n.rebooted) > 0 {
			t.Error("the node was rebooted")
		}
	})
}

func TestAbortAwaitsASlowShutdown(t *testing.T) {
	playNight(t, func(n *night) {
		slow := n.addVM("slow", "h0", false, passDevice)
		n.change(func() { slow.shutdownTime = 5 * time.Minute })
		n.startAgents()
		n.options.Hosts, n.options.Stop = []string{"h0"}, []string{"slow"}

		interrupted, cancel := context.WithTimeout(n.ctx, time.Minute)
		defer cancel()

		if _, err := n.newConductor().Run(interrupted); err == nil {
			t.Fatal("the run has not waited")
		}

		must(n.newConductor().Abort(n.ctx))
		time.Sleep(10 * time.Minute)
		n.expectRunning(slow, "h0", false)
	})
}

func TestGuestIsStartedIfAGateStopsTheRunAfterTheUpdate(t *testing.T) {
	playNight(t, func(n *night) {
		gpu := n.addVM("gpu", "h0", false, passDevice)
		n.startAgents()

		var broken error

		n.options.Hosts, n.options.Stop, n.options.Reboots = []string{"h0"}, []string{"gpu"}, false
		n.options.Check = func(context.Context, rolling.Target) error { return broken }
		n.options.Update = func(context.Context, rolling.Target) error {
			broken = errors.New("the update has broken it")
			return nil
		}

		_, err := n.newConductor().Run(n.ctx)
		expectAnswer(fmt.Sprint(err), nil)(t, "the update has broken it")
		n.expectRunning(gpu, "h0", false)
	})
}

// The sources remember for half a minute that the node was offline.
func TestGuestsReturnToANodeThatHasJustBooted(t *testing.T) {
	for away := 2 * time.Minute; away < 2*time.Minute+40*time.Second; away += 10 * time.Second {
		playNight(t, func(n *night) {
			var guests []*guest
			for i := range 4 {
				guests = append(guests, n.addVM(fmt.Sprint("vm", i), "h0", false, nil))
			}

			n.startAgents()
			n.bootTime, n.options.Hosts = away, []string{"h0"}
			must(n.newConductor().Run(n.ctx))

			for _, g := range guests {
				n.expectRunning(g, "h0", false)
			}

			n.expectProblem(api.ProblemAlarm, false)
		})
	}
}

func TestMaintainEndsWithinItsWindowBesideABackup(t *testing.T) {
	for _, isKnown := range []bool{false, true} {
		playNight(t, func(n *night) {
			for i := range 6 {
				n.addVM(fmt.Sprint("vm", i), n.nodes[i%3], false, nil)
			}

			job := backupJob{id: "nightly", runsAt: time.Now().Add(6 * time.Minute)}
			n.scheduleBackup(job, 40*time.Minute)

			if isKnown {
				n.noteLastBackup(job, 80*time.Minute)
			}

			n.startAgents()
			n.options.Until, n.options.Timeout = time.Now().Add(time.Hour), 2*time.Hour

			note := must(n.newConductor().Preview(n.ctx)).Hosts[0].Note
			expectAnswer(note, nil)(t, "the backup nightly")

			_, err := n.newConductor().Run(n.ctx)
			stop, _ := errors.AsType[*rolling.StopError](err)

			if stop == nil || stop.Cause != rolling.WindowClosed || isKnown && len(n.rebooted) > 0 ||
				time.Now().After(n.options.Until) {
				t.Errorf("at %v, after %q: %v", time.Now(), n.rebooted, err)
			}
		})
	}
}

// The other nodes may learn of a request that the node itself has never seen.
func TestAbortRightAfterTheRequestForMaintenanceMode(t *testing.T) {
	for lasts := time.Second; lasts < 30*time.Second; lasts += 7 * time.Second {
		playNight(t, func(n *night) {
			plain := n.addVM("plain", "h0", false, nil)
			managed := n.addVM("managed", "h0", true, nil)
			n.startAgents()

			ctx, interrupt := context.WithCancel(n.ctx)
			defer interrupt()

			n.options.Hosts, n.options.After = []string{"h0"}, n.switchMaintenanceMode(false)
			n.options.Before = func(ctx context.Context, host rolling.Target) error {
				defer interrupt()
				return n.switchMaintenanceMode(true)(ctx, host)
			}

			if _, err := n.newConductor().Run(ctx); err == nil {
				t.Fatal("the run was not interrupted")
			}

			time.Sleep(lasts)

			if notes := must(n.newConductor().Abort(n.ctx)).Notes; len(notes) > 0 {
				t.Errorf("after %v: %q", lasts, notes)
			}

			n.expectRunning(plain, "h0", false)
			n.expectRunning(managed, "h0", true)
		})
	}
}

func TestAbortExpectsNoRebootOfARunWithout(t *testing.T) {
	playNight(t, func(n *night) {
		n.startAgents()

		n.options.Hosts, n.options.Reboots = []string{"h0"}, false
		n.options.Update = func(context.Context, rolling.Target) error { return errors.New("exit status 1") }

		_, err := n.newConductor().Run(n.ctx)
		expectAnswer(fmt.Sprint(err), nil)(t, "exit status 1")

		n.options.Reboots = true // --abort takes no other flag
		began := time.Now()
		must(n.newConductor().Abort(n.ctx))

		if took := time.Since(began); took >= rolling.DefaultRebootWait {
			t.Errorf("the abort took %v", took)
		}
	})
}

func TestMistypedStopIsNamed(t *testing.T) {
	playNight(t, func(n *night) {
		n.addVM("gpu", "h0", false, passDevice)
		n.addVM("web", "h1", false, nil)
		n.startAgents()

		n.options.Hosts, n.options.Stop = []string{"h0"}, []string{"gup", "101", "w*"}

		var reports []string

		conductor := n.newConductor()
		conductor.Report = func(_, text string) { reports = append(reports, text) }
		must(conductor.Preview(n.ctx))

		if want := []string{"--stop gup matches no running guest"}; !slices.Equal(reports, want) {
			t.Errorf("the dry run says %q, want %q", reports, want)
		}
	})
}

func (n *night) switchMaintenanceMode(isOn bool) func(context.Context, rolling.Target) error {
	return func(_ context.Context, host rolling.Target) error {
		n.change(func() { n.ha.requests[host.Name] = isOn })
		return nil
	}
}
