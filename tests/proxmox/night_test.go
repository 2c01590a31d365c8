package proxmox

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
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

// TestRandomNights has backups, tied guests, slow boots, and a command that is interrupted and repeated or aborted.
func TestRandomNights(t *testing.T) {
	for seed := *firstSeed; seed < *firstSeed+*clusters; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			playNight(t, func(n *night) { n.playAtRandom(rand.New(rand.NewPCG(seed, 137))) })
		})
	}
}

func (n *night) playAtRandom(random *rand.Rand) {
	minutes := func(limit int) time.Duration { return time.Duration(1+random.IntN(60*limit)) * time.Second }

	type start struct {
		node      string
		isUnderHA bool
	}

	starts := map[*guest]start{}

	for i := range 3 + random.IntN(5) {
		at, name, edit := start{n.nodes[random.IntN(3)], random.IntN(2) == 0}, fmt.Sprint("vm", i), func(*guest) {}
		if random.IntN(3) == 0 {
			name, edit = "tied-"+name, func(g *guest) {
				passDevice(g)
				g.shutdownTime = minutes(3)
			}
		}

		starts[n.addVM(name, at.node, at.isUnderHA, edit)] = at
	}

	if random.IntN(2) == 0 {
		n.scheduleBackup(backupJob{id: "nightly", runsAt: time.Now().Add(3*time.Minute + minutes(15))}, minutes(2))
	}

	n.startAgents()
	n.bootTime, n.agentDelay, n.options.Stop = 30*time.Second+minutes(6), minutes(1), []string{"tied-*"}
	n.options.Before, n.options.After = n.switchMaintenanceMode(true), n.switchMaintenanceMode(false)

	var (
		result rolling.Result
		err    error
	)

	for range 1 + random.IntN(3) {
		ctx, cancel := context.WithTimeout(n.ctx, minutes(8))
		result, err = n.newConductor().Run(ctx)

		if err != nil && ctx.Err() == nil {
			n.t.Errorf("the run has stopped: %v", err)
		}

		cancel()
		time.Sleep(minutes(2))

		if err == nil {
			break
		}
	}

	if err != nil && random.IntN(3) == 0 {
		result, err = n.newConductor().Abort(n.ctx)
	} else if err != nil {
		result, err = n.newConductor().Run(n.ctx)
	}

	n.failOn(err)
	time.Sleep(2 * time.Minute)

	for g, at := range starts {
		if notes := fmt.Sprint(
			result.Notes,
		); strings.Contains(
			notes,
			g.name()+" is on ",
		) { // as when a backup delays its return
			n.t.Log(notes)
			n.change(func() { at.node = g.node })
		}

		n.expectRunning(g, at.node, at.isUnderHA)
	}

	if slices.ContainsFunc(n.shutDown, func(g *guest) bool { return !strings.HasPrefix(g.name(), "tied-") }) {
		n.t.Errorf("shut down: %s", nameAll(n.shutDown))
	}
}

func (n *night) switchMaintenanceMode(isOn bool) func(context.Context, rolling.Target) error {
	return func(_ context.Context, host rolling.Target) error {
		n.change(func() { n.ha.requests[host.Name] = isOn })
		return nil
	}
}
