package sites

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/mesh"
	"headroom/tests/testutil/require"
)

// runIdleHosts runs some equal hosts that have passed their wake tests, each with one idle VM of 16 GiB.
func runIdleHosts(t *testing.T, mode string, hosts int, fn func(*Site)) {
	require.Time(t)
	t.Parallel()
	Run(t, mode, func(s *Site) {
		var specs []HostSpec
		for i := range hosts {
			specs = append(specs, HostSpec{Name: fmt.Sprint("hv", i+1), Cores: 16, GiB: 64,
				VMs: []VMSpec{{Name: fmt.Sprint("vm", i+1), VCPUs: 4, GiB: 16, Cores: 0.5}}})
		}
		s.BeginPacking(specs)
		fn(s)
	})
}

func (s *Site) splitByPower() (awake, off []*Host) {
	for _, h := range s.Hosts {
		if h.IsOff() {
			off = append(off, h)
		} else {
			awake = append(awake, h)
		}
	}
	return awake, off
}

func (h *Host) askPower() api.Power { return Ask[api.Power](h, "GET /power", nil) }

func (s *Site) awaitSleepingHosts(n int) (awake, off []*Host) {
	s.T.Helper()
	if !s.Await(2*time.Hour, func() bool { awake, off = s.splitByPower(); return len(off) == n }) {
		s.T.Fatalf("%d hosts sleep, want %d: %s says %s", len(off), n, awake[0].Name, formatJSON(awake[0].askPower()))
	}
	return awake, off
}

// requestSleep is `power sleep`, and returns when the host is off.
func (h *Host) requestSleep() {
	h.site.T.Helper()
	Ask[api.Power](h, "POST /power/sleep", api.SleepRequest{})
	if !h.site.Await(10*time.Minute, h.IsOff) {
		h.site.T.Fatalf("%s says %s", h.Name, formatJSON(h.askPower()))
	}
}

func TestOneOfThreeHostsSleepsAndIsNoFailure(t *testing.T) {
	runIdleHosts(t, "auto", 3, func(s *Site) {
		awake, off := s.awaitSleepingHosts(1)
		s.Pass(40 * time.Minute)
		if _, now := s.splitByPower(); !slices.Equal(now, off) || len(s.ListSuccessfulMigrations()) > 1 {
			t.Errorf("%d hosts sleep after %d moves", len(now), len(s.ListSuccessfulMigrations()))
		}
		c := Ask[api.Capacity](awake[0], "GET /capacity", nil)
		if !c.Fits || len(c.Silent) > 0 || !strings.Contains(strings.Join(c.Notes, " "), off[0].Name) {
			t.Errorf("capacity says %s", formatJSON(c))
		}
		if _, err := Try[api.Power](awake[0], "POST /power/sleep", api.SleepRequest{}); err == nil {
			t.Error("an operator may let a second host sleep, so that the last could not be lost")
		}
	})
}

func TestModeAdviseLeavesTheSleepToAnOperator(t *testing.T) {
	runIdleHosts(t, "advise", 3, func(s *Site) {
		s.Pass(20 * time.Minute)
		if p := s.Hosts[0].askPower(); !p.IsAdvised || len(p.Sleepers)+len(s.ListMigrations()) > 0 {
			t.Fatalf("it says %s after %d migrations", formatJSON(p), len(s.ListMigrations()))
		}
		s.Hosts[0].requestSleep()
	})
}

func TestNoSleepWithoutItsFileAndAWakeTest(t *testing.T) {
	t.Parallel()
	Run(t, "auto", func(s *Site) {
		s.Config.Planner.Strategy = "pack"
		forbidden := s.AddHost(HostSpec{Name: "hv1", Cores: 8, GiB: 32})
		s.Config.Power.MaySleep = true
		untried, deaf := s.AddHost(HostSpec{Name: "hv2", Cores: 8, GiB: 32}), s.AddHost(HostSpec{Name: "hv3", Cores: 8, GiB: 32})
		s.Pass(time.Minute + time.Second)
		for h, want := range map[*Host]string{forbidden: "may_sleep", untried: "trial"} {
			if _, err := Try[api.Power](h, "POST /power/sleep", api.SleepRequest{IsTrial: h == forbidden}); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s answers %v, want %s", h.Name, err, want)
			}
		}
		deaf.SetDeaf(true)
		listAlarms := untried.WatchAlarms()
		Ask[api.Power](deaf, "POST /power/sleep", api.SleepRequest{IsTrial: true})
		s.Pass(50 * time.Minute) // its alarm clock starts it
		if alarms := listAlarms(); len(alarms) != 1 || !strings.Contains(alarms[0], "hv3") {
			t.Errorf("the alarms are %q", alarms)
		}
		if _, off := s.splitByPower(); len(off) > 0 || deaf.askPower().Trial != nil || len(untried.askPower().Sleepers) > 0 {
			t.Errorf("%d hosts sleep, and hv2 says %s", len(off), formatJSON(untried.askPower()))
		}
	})
}

func TestNextSleepingHostIsWokenAndKnowsTheOther(t *testing.T) {
	runIdleHosts(t, "advise", 5, func(s *Site) {
		s.WarmUp()
		deaf, next, lost, last := s.Hosts[0], s.Hosts[1], s.Hosts[2], s.Hosts[3]
		next.requestSleep()
		s.Pass(time.Minute)
		deaf.requestSleep()
		deaf.SetDeaf(true)
		s.Pass(time.Minute)
		listAlarms := last.WatchAlarms()
		lost.node.SetCutOff(true)
		if s.Pass(20 * time.Minute); next.IsOff() {
			t.Fatalf("hv4 says %s", formatJSON(last.askPower()))
		}
		if alarms := listAlarms(); len(alarms) != 1 || !strings.Contains(alarms[0], deaf.Name) {
			t.Errorf("the alarms are %q", alarms)
		}
		if p := next.askPower(); len(p.Sleepers) != 1 || p.Sleepers[0].Name != deaf.Name {
			t.Errorf("the host that was woken says %s", formatJSON(p))
		}
	})
}

func TestPlaceWakesAHostOnlyForACommand(t *testing.T) {
	runIdleHosts(t, "advise", 3, func(s *Site) {
		s.WarmUp()
		asked, sleepingHost := s.Hosts[0], s.Hosts[2]
		sleepingHost.requestSleep()
		r := api.PlaceRequest{Name: "big", VCPUs: 2, MemoryMiB: 60 * gib}
		if _, err := Try[api.Placements](asked, "POST /place", r); err == nil || !strings.Contains(err.Error(), "power wake hv3") {
			t.Errorf("the question has the answer %v", err)
		}
		if s.Pass(2 * bootTime); !sleepingHost.IsOff() {
			t.Fatal("a question has woken the host")
		}
		r.ReserveS = 600
		if _, err := Try[api.Placements](asked, "POST /place", r); err == nil || !strings.Contains(err.Error(), "being woken") {
			t.Errorf("the order has the answer %v", err)
		}
		s.Pass(bootTime + time.Minute)
		if p := Ask[api.Placements](asked, "POST /place", r); p.VMs[0].Best.Host != sleepingHost.Name {
			t.Errorf("then it has %s", formatJSON(p))
		}
	})
}

func TestReservationAndPlannedDrainWakeASleepingHost(t *testing.T) {
	for name, command := range map[string]func(*Host){
		"reservation": func(h *Host) {
			Ask[api.Reservation](h, "POST /reservations", api.ReserveRequest{Name: "r", MemoryMiB: 24 * gib, Until: time.Now().Add(24 * time.Hour)})
		},
		"planned drain": func(h *Host) {
			Ask[api.Drain](h, "PUT /drain", api.DrainRequest{EmptyBy: new(time.Now().Add(3 * time.Hour))})
		},
	} {
		t.Run(name, func(t *testing.T) {
			runIdleHosts(t, "advise", 3, func(s *Site) {
				s.WarmUp()
				s.Hosts[2].requestSleep()
				s.Pass(time.Minute)
				command(s.Hosts[0])
				if s.Pass(bootTime + 2*time.Minute); s.Hosts[2].IsOff() {
					t.Errorf("hv1 says %s", formatJSON(s.Hosts[0].askPower()))
				}
			})
		})
	}
}

func TestOperatorsDrainAndARestartEndTheWayToSleep(t *testing.T) {
	runIdleHosts(t, "advise", 3, func(s *Site) {
		s.WarmUp()
		h := s.Hosts[0]
		Ask[api.Power](h, "POST /power/sleep", api.SleepRequest{})
		h.StopAgent()
		h.StartAgent()
		if s.WarmUp(); Ask[api.Drain](h, "GET /drain", nil).Draining {
			t.Error("the host is still drained after a restart")
		}
		Ask[api.Power](h, "POST /power/sleep", api.SleepRequest{})
		Ask[api.Drain](h, "PUT /drain", api.DrainRequest{})
		if s.Pass(10 * time.Minute); h.IsOff() || !Ask[api.Drain](h, "GET /drain", nil).Done() {
			t.Error("the host does not stay on and drained")
		}
	})
}

func TestAnswersSayThatAHostSleeps(t *testing.T) {
	runIdleHosts(t, "advise", 3, func(s *Site) {
		s.WarmUp()
		h := s.Hosts[0]
		s.Hosts[2].requestSleep()
		s.Pass(20 * time.Minute)
		_, errRead := Try[api.Status](h, "GET /hosts/hv3/status", nil)
		_, errMigration := Try[api.MigrateReply](h, "POST /vms/vm1/migrate", api.MigrateRequest{To: "hv3"})
		obstacle := Ask[api.Destinations](h, "GET /vms/vm1/destinations", nil).Hosts[1].Obstacles[0]
		for _, text := range []string{fmt.Sprint(errRead), fmt.Sprint(errMigration), obstacle.Text + obstacle.Fix} {
			if !strings.Contains(text, "power wake hv3") || strings.Contains(text, "systemctl") {
				t.Errorf("it says %q", text)
			}
		}
		advice := Ask[api.Capacity](h, "GET /capacity", nil).Surplus.Explain(0)
		if !strings.HasPrefix(advice[0], "No host could be powered off in addition to hv3") {
			t.Errorf("the advice is %q", advice)
		}
		if why := h.askPower().WhyAwake; why != "a single host cannot provide N+1" {
			t.Errorf("it stays awake because %q", why)
		}
		Ask[api.VMRules](h, "POST /vms/vm1/rules", api.RuleChange{Add: []api.Rule{{Kind: "host", Value: "hv3", Level: "must"}}})
		if r := Ask[api.RuleReport](h, "GET /cluster/rules", nil); len(r.Silent) > 0 {
			t.Errorf("the rules are %s", formatJSON(r))
		}
		if !s.Await(20*time.Minute, func() bool { return !s.Hosts[2].IsOff() }) {
			t.Error("the only host on which a VM may run is not woken")
		}
	})
}

// TestHostLeavesAndJoinsWhileOthersSleep also stands for a new host, whose agent runs alone from its installation on.
func TestHostLeavesAndJoinsWhileOthersSleep(t *testing.T) {
	runIdleHosts(t, "advise", 5, func(s *Site) {
		s.WarmUp()
		h := s.Hosts[0]
		restart := func(isAlone bool) {
			h.StopAgent()
			h.IsAlone = isAlone
			h.StartAgent()
			s.Pass(2 * time.Minute)
		}
		s.Hosts[4].requestSleep()
		if f := Ask[api.Farewell](h, "POST /farewell", nil); len(f.Silent) != 1 || f.Silent[0].Host != "hv5" {
			t.Errorf("the farewell has not reached %s, want the sleeper", formatJSON(f.Silent))
		}
		if restart(true); len(h.askPower().Sleepers) > 0 || h.askPower().Trial != nil {
			t.Errorf("alone it says %s", formatJSON(h.askPower()))
		}
		s.Hosts[3].requestSleep()
		if restart(false); len(h.askPower().Sleepers) != 2 {
			t.Errorf("in the cluster it says %s", formatJSON(h.askPower()))
		}
	})
}

// TestNoHostPutsAnotherToSleep lets a host that was taken over tell all that it can about a stopped one.
func TestNoHostPutsAnotherToSleep(t *testing.T) {
	runIdleHosts(t, "advise", 4, func(s *Site) {
		s.WarmUp()
		liar, witness, stopped, sleepingHost := s.Hosts[0], s.Hosts[1], s.Hosts[2], s.Hosts[3]
		sleepingHost.requestSleep()
		known, err := liar.node.Call(t.Context(), mesh.HostID(witness.Name), "sleepers", []byte("{}"))
		if err != nil {
			t.Fatal(err)
		}
		forged := []byte(strings.ReplaceAll(strings.ReplaceAll(string(known), `"hv3"`, `"none"`), `"hv4"`, `"hv3"`))
		var told struct{ Records []json.RawMessage }
		if err := json.Unmarshal(forged, &told); err != nil {
			t.Fatal(err)
		}
		stopped.StopAgent()
		liar.node.Handle("sleepers", newFixedAnswer(forged))
		for _, notice := range told.Records {
			_, _ = liar.node.Call(t.Context(), mesh.HostID(witness.Name), "asleep", notice) // at most it passes for its own
		}
		witness.StopAgent()
		witness.StartAgent() // it now asks the others
		s.Pass(2 * time.Minute)
		if p := witness.askPower(); len(p.Sleepers) != 1 || p.Sleepers[0].Name != sleepingHost.Name {
			t.Errorf("the witness says %s", formatJSON(p))
		}
	})
}

func newFixedAnswer(answer []byte) mesh.Handler {
	return func(context.Context, mesh.HostID, []byte) ([]byte, error) { return answer, nil }
}
