package sites

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/agent/platform"
	"headroom/agent/simulated"
	"headroom/cmd/headroom/rolling"
	"headroom/tests/testutil/require"
)

// runRolling runs three hosts with one VM each.
func runRolling(t *testing.T, fn func(*Site, *RollingOperator)) {
	require.Time(t)
	Run(t, "advise", func(s *Site) {
		for i := 1; i <= 3; i++ {
			s.AddHost(HostSpec{Name: fmt.Sprint("hv", i), Cores: 16, GiB: 64, VMs: []VMSpec{{Name: fmt.Sprint("vm", i), VCPUs: 2, GiB: 4, Cores: 0.5}}})
		}
		s.WarmUp()
		rig := s.NewRollingRig()
		fn(s, rig.NewOperator())
		if len(rig.Unsafe) > 0 {
			t.Error(rig.Unsafe)
		}
	})
}

// expectRun fails unless the run's error or result contains a text, and so many commands have run in all.
func (o *RollingOperator) expectRun(want string, updates int, edit func(*rolling.Conductor)) {
	t, c := o.rig.site.T, o.NewConductor()
	t.Helper()
	edit(c)
	var text string
	o.rig.Perform(func() { text = fmt.Sprint(c.Run(t.Context())) })
	if !strings.Contains(text, want) || o.rig.Updates != updates {
		t.Errorf("%d updates: %s; want %d and %q", o.rig.Updates, text, updates, want)
	}
}

func TestRollingMaintenanceRefusesBeforeItChangesAnything(t *testing.T) {
	runRolling(t, func(s *Site, o *RollingOperator) {
		o.expectRun("hv3 conducts this run", 0, func(c *rolling.Conductor) {
			c.IsLocal = func(host *api.Status) bool { return host.HostName == "hv3" }
		})
		o.expectRun("the window ends", 0, func(c *rolling.Conductor) { c.Until = time.Now().Add(time.Minute) })
		s.Hosts[2].AddVM(VMSpec{Name: "dongle", VCPUs: 1, GiB: 1, IsPinned: true})
		s.Pass(time.Minute)
		o.expectRun("hv3: dongle would stay", 0, func(*rolling.Conductor) {})
		if migrations := s.ListMigrations(); len(migrations) > 0 {
			t.Error(migrations)
		}
		Ask[api.Drain](s.Hosts[2], "PUT /drain", api.DrainRequest{Reason: "new disks"})
		s.Pass(time.Minute)
		o.expectRun("hv3 has another drain (new disks)", 0, func(*rolling.Conductor) {})
		o.expectRun("{hv1 done} {hv2 done} {hv3 skipped}", 2, func(c *rolling.Conductor) { c.Skipped = []string{"hv3"} })
		if d := Ask[api.Drain](s.Hosts[2], "GET /drain", nil); d.Reason != "new disks" {
			t.Errorf("the other drain: %+v", d)
		}
	})
}

func TestRollingMaintenanceStopsAtItsGates(t *testing.T) {
	runRolling(t, func(s *Site, o *RollingOperator) {
		o.expectRun("pgs degraded", 1, func(c *rolling.Conductor) {
			c.Check = func(_ context.Context, host rolling.Target) error {
				if host.Stage == api.StageRecovering {
					return errors.New("pgs degraded")
				}
				return nil
			}
		})
		// Another host fails just before the command would run.
		o.expectRun("hv3", 1, func(c *rolling.Conductor) {
			c.Check = func(_ context.Context, host rolling.Target) error {
				if host.Stage == api.StageDraining {
					o.rig.InSite(s.Hosts[2].KillAgent)
				}
				return nil
			}
		})
		if run := Ask[api.Cluster](s.Hosts[0], "GET /cluster", nil).Rolling; run == nil || run.State != api.RollingStopped {
			t.Errorf("the agents show %+v", run)
		}
		s.Hosts[2].StartAgent()
		s.Pass(time.Minute)
		var err error
		o.rig.Perform(func() { _, err = o.NewConductor().Abort(s.T.Context()) })
		if err != nil || s.DescribeLayout() != "hv1[vm1] hv2[vm2] hv3[vm3]" {
			t.Errorf("after the abort: %v, %s", err, s.DescribeLayout())
		}
	})
}

func TestRollingMaintenanceKeepsCordonsAndSkipsCurrentHosts(t *testing.T) {
	runRolling(t, func(s *Site, o *RollingOperator) {
		Ask[api.Cordon](s.Hosts[0], "PUT /cordon", api.CordonRequest{})
		o.expectRun("{hv1 done} {hv2 skipped} {hv3 done}] [not all VMs of hv1 have returned: it is cordoned", 2, func(c *rolling.Conductor) {
			c.IsNeeded = func(_ context.Context, host rolling.Target) (bool, error) { return host.Name != "hv2", nil }
		})
	})
}

func TestRollingMaintenanceWakesSleepingHosts(t *testing.T) {
	runIdleHosts(t, "auto", 4, func(s *Site) {
		s.awaitSleepingHosts(1)
		rig := s.NewRollingRig()
		rig.NewOperator().expectRun("{hv1 done} {hv2 done} {hv3 done} {hv4 done}", 4, func(c *rolling.Conductor) { c.Timeout = time.Hour })
		if len(rig.Unsafe) > 0 {
			t.Error(rig.Unsafe)
		}
	})
}

func TestRollingAbortWaitsForAScheduledReboot(t *testing.T) {
	runRolling(t, func(s *Site, o *RollingOperator) {
		o.expectRun("connection lost", 1, func(c *rolling.Conductor) {
			c.Update = func(ctx context.Context, host rolling.Target) error {
				return errors.Join(o.rig.update(ctx, host), errors.New("connection lost"))
			}
		})
		o.rig.downAt[s.Hosts[0]] = time.Now().Add(time.Minute) // as after `shutdown -r`
		var err error
		o.rig.Perform(func() {
			_, err = o.NewConductor().Abort(s.T.Context())
			time.Sleep(time.Minute)
		})
		if err != nil || s.Where("vm1") != "hv1" {
			t.Errorf("after the abort: %v, %s", err, s.DescribeLayout())
		}
	})
}

func TestRollingMaintenanceWaitsForTheClusterToSettle(t *testing.T) {
	runRolling(t, func(s *Site, o *RollingOperator) {
		s.Hosts[2].StopAgent()
		o.rig.upAt[s.Hosts[2]] = time.Now().Add(5 * time.Second)
		o.expectRun("{hv1 done}", 1, func(c *rolling.Conductor) { c.Hosts = []string{"hv1"} })
	})
}

// The problem host_unreachable stays listed for a while after the host is back.
func TestRollingMaintenanceBeginsSoonAfterACrash(t *testing.T) {
	for _, pause := range []time.Duration{5 * time.Second, 20 * time.Second} {
		runRolling(t, func(s *Site, o *RollingOperator) {
			s.Hosts[2].KillAgent()
			s.Pass(5 * time.Minute)
			s.Hosts[2].StartAgent()
			s.Pass(pause)

			if codes := s.Hosts[0].listProblemCodes(); !slices.Contains(codes, "host_unreachable") {
				t.Errorf("after %s, the problem is no longer listed: %v", pause, codes)
			}
			o.expectRun("{hv1 done}", 1, func(c *rolling.Conductor) { c.Hosts = []string{"hv1"} })
		})
	}
}

func TestRollingDryRunAndDrainNameTheQuorum(t *testing.T) {
	runRolling(t, func(s *Site, o *RollingOperator) {
		hv1 := s.Hosts[0]
		hv1.StopAgent()
		hv1.editInfo(func(info *platform.HostInfo) { info.SpareVotes = new(1) })
		hv1.StartAgent()
		s.WarmUp()
		if check := hv1.AskDryRun("").Quorum; check != (api.QuorumCheck{Checked: true}) {
			t.Errorf("with a spare vote: %+v", check)
		}
		s.Hosts[2].Drain(api.DrainRequest{})
		s.Pass(time.Minute)
		const want = "lose its quorum without this host and the drained hv3"
		o.flags.Skipped = []string{"hv3"}
		var preview string
		o.rig.Perform(func() { preview = fmt.Sprint(o.NewConductor().Preview(s.T.Context())) })
		o.expectRun(want, 0, func(c *rolling.Conductor) { c.Reboots, c.Drain.Force = false, true })
		for _, text := range []string{preview, fmt.Sprint(hv1.AskDryRun("").Explain()), hv1.Drain(api.DrainRequest{}).Quorum.Risk} {
			if !strings.Contains(text, want) {
				t.Errorf("no warning in %q", text)
			}
		}
	})
}

func TestLostVMFailsTheDrain(t *testing.T) {
	runRolling(t, func(s *Site, _ *RollingOperator) {
		hv1 := s.Hosts[0]
		Ask[api.Drain](hv1, "PUT /drain", api.DrainRequest{})
		time.Sleep(2 * time.Second)
		hv1.destroyVM("vm1")
		for range 2 {
			s.Pass(time.Minute)
			if d := Ask[api.Drain](hv1, "GET /drain", nil); d.Done() || d.LostVMs != "vm1" {
				t.Errorf("after the loss: %+v", d)
			}
			hv1.StopAgent()
			hv1.StartAgent()
		}
		if d := hv1.Drain(api.DrainRequest{}); !d.Done() {
			t.Errorf("after a new request: %+v", d)
		}
	})
}

// Release 0.5.0 recorded no VMs. It stopped at a host that did not reboot.
func TestRollingMaintenanceContinuesAReleasedRun(t *testing.T) {
	const record = `{"id":"abc","saved_at":%[1]q,"hosts":[
		{"name":"hv1","id":%[2]q,"stage":%[3]q,"boot_id":"0","updated_at":%[1]q},{"name":"hv2","id":%[4]q,"stage":"pending"}]}`
	for stage, updates := range map[string]int{"updating": 2, "recovering": 1} {
		runRolling(t, func(s *Site, o *RollingOperator) {
			s.Hosts[0].Drain(api.DrainRequest{Reason: "rolling maintenance abc"})
			o.stored = fmt.Appendf(nil, record, time.Now().Format(time.RFC3339), s.Hosts[0].node.Self(), stage, s.Hosts[1].node.Self())
			o.expectRun("{hv1 done} {hv2 done}] []", updates, func(*rolling.Conductor) {})
		})
	}
}

func TestStuckDrainOfARollingMaintenanceTimesOut(t *testing.T) {
	runRolling(t, func(s *Site, o *RollingOperator) {
		for range 100 {
			s.World.Fail("vm1", simulated.FailCopy)
		}
		o.expectRun("without progress", 0, func(*rolling.Conductor) {})
	})
}

func TestRollingMaintenanceNeedsPeersThatStayOnline(t *testing.T) {
	runRolling(t, func(s *Site, o *RollingOperator) {
		peer := s.Hosts[2]
		peer.StopAgent()
		peer.editInfo(func(info *platform.HostInfo) { info.LacksArbiter = true })
		peer.StartAgent()
		s.WarmUp()
		o.expectRun("hv3 does not get the QDevice's vote", 0, func(*rolling.Conductor) {})

		ignoreQuorum := func(c *rolling.Conductor) {
			c.Hosts = []string{"hv1"}
			c.IgnoresQuorum = true
		}
		o.rig.downAt[peer] = time.Now().Add(12 * time.Hour)
		o.expectRun("a reboot of hv3 is pending", 0, ignoreQuorum)
		delete(o.rig.downAt, peer)
		o.expectRun("{hv1 done}", 1, ignoreQuorum)
	})
}

func TestDrainAndSleepCountOnlyReliablePeers(t *testing.T) {
	require.Time(t)
	Run(t, "advise", func(s *Site) {
		s.BeginPacking([]HostSpec{newHost("hv1"), newHost("hv2"), newHost("hv3"), newHost("hv4")})
		own, peer := s.Hosts[3], s.Hosts[0]
		restart := func(h *Host, spareVotes int, lacksArbiter bool) {
			h.StopAgent()
			h.editInfo(func(info *platform.HostInfo) { info.SpareVotes, info.LacksArbiter = &spareVotes, lacksArbiter })
			h.StartAgent()
			s.WarmUp()
		}
		expectRisk := func(want string) {
			t.Helper()
			preview := Ask[api.DrainPlan](own, "GET /drain/plan", nil).Quorum.Risk
			state := Ask[api.Drain](own, "GET /drain", nil).Quorum.Risk
			if preview != state || !strings.Contains(preview, want) || want == "" && preview != "" {
				s.T.Errorf("the dry run says %q and the drain %q, want %q", preview, state, want)
			}
		}
		expectNoSleep := func(want string) {
			t.Helper()
			if _, err := Try[api.Power](own, "POST /power/sleep", api.SleepRequest{}); err == nil || !strings.Contains(err.Error(), want) {
				s.T.Errorf("the sleep ends with %v, want %q", err, want)
			}
		}
		restart(own, 2, false)
		restart(peer, 2, true)
		expectRisk("hv1 does not get the QDevice's vote")
		expectNoSleep("hv1 does not get the QDevice's vote")

		peer.machine.change(func() { peer.machine.isRebootScheduled = true })
		restart(peer, 2, false)
		expectRisk("")
		expectNoSleep("hv1, whose reboot is pending")
		restart(own, 1, false)
		expectRisk("hv1, whose reboot is pending")

		peer.machine.change(func() { peer.machine.isRebootScheduled = false })
		s.WarmUp()
		expectRisk("")
	})
}
