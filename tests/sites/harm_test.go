package sites

import (
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent"
	"headroom/agent/api"
	"headroom/agent/host"
	"headroom/agent/simulated"
	"headroom/bpf"
	"headroom/planner"
	"headroom/tests/testutil/require"
)

// editedReader changes what an agent measures of its host.
type editedReader struct {
	host *Host
	edit func(*host.Status)
}

func (r editedReader) Status() (host.Status, error) {
	status, err := hostReader{host: r.host}.Status()
	r.edit(&status)
	return status, err
}

func (h *Host) restartWithStatus(edit func(*host.Status)) {
	h.StopAgent()
	h.ReadStatus = editedReader{h, edit}
	h.StartAgent()
}

func (s *Site) addThreeHosts(count int, gib float64) []*Host {
	for _, name := range []string{"hv1", "hv2", "hv3"} {
		s.AddHost(newFilledHost(name, count, gib))
	}
	return s.Hosts
}

// TestHarmIsFoundWhenAGuardIsBlind hides from an agent what one of its guards needs.
//
//ci:raced
func TestHarmIsFoundWhenAGuardIsBlind(t *testing.T) {
	require.Time(t)
	for name, play := range map[string]func(s *Site, isBlind bool){
		"slow cores": func(s *Site, isBlind bool) {
			fast, slow := newFilledHost("hv1", 4, 12), newHost("hv2")
			fast.Speed, slow.Speed = 1, 0.5
			for i := range fast.VMs {
				fast.VMs[i].Cores = 1.8
			}
			s.AddHost(fast)
			if h := s.AddHost(slow); isBlind {
				h.restartWithStatus(func(status *host.Status) { status.CPU.Speed = 0 })
			}
		},
		"crash": func(s *Site, isBlind bool) {
			h := s.addThreeHosts(3, 8)[0]
			s.WarmUp()
			h.crash()
			if isBlind {
				h.RestartWithJournal(nil)
			}
		},
	} {
		for _, isBlind := range []bool{false, true} {
			Run(t, "auto", func(s *Site) {
				play(s, isBlind)
				s.Pass(15 * time.Minute)
				j := &judge{Site: s}
				j.checkMigrations()
				if isFound := j.Count(HarmfulMigration) > 0; isFound != isBlind {
					s.T.Errorf("%s, blind: %v; found %v", name, isBlind, j.Findings)
				}
			})
		}
	}
}

// TestFindHarm judges the migration of vm from hv1 to hv2.
func TestFindHarm(t *testing.T) {
	pinned := func(name string) VMSpec { return VMSpec{Name: name, VCPUs: 2, GiB: 4, Cores: 1.5, CPUs: []int{0, 1}} }
	for want, hosts := range map[string][]HostSpec{
		"":            {newHost("hv1", pinned("vm")), newHost("hv2", newVM("other", 4, 2))},
		"pinned CPUs": {newHost("hv1", pinned("vm")), newHost("hv2", pinned("other"))},
		"failure of hv3": {newHost("hv1", newVM("vm", 20, 1), newVM("small", 20, 1).pinned()), newHost("hv2"),
			newHost("hv3", newVM("large", 60, 1))},
		"failure of b": {newHost("hv1", newVM("vm", 20, 1), newVM("small", 20, 1).pinned()), newHost("hv2"),
			newHost("hv3", newVM("large", 60, 1)).inZone("b"), newHost("hv4").inZone("b")},
	} {
		Run(t, "auto", func(s *Site) {
			for _, h := range hosts {
				s.AddHostWithoutAgent(h)
			}
			d := departure{vm: "vm", from: "hv1", to: "hv2", layout: s.World.Layout()}
			got := (&judge{Site: s}).findHarm(&d, planner.CauseBalance)
			if (got == "") != (want == "") || !strings.Contains(got, want) {
				s.T.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

// Only the VM that an operator has sent to hv2 could balance that host with hv3.
//
//ci:raced
func TestVMRestsAfterVirshMigrate(t *testing.T) {
	require.Time(t)
	Run(t, "auto", func(s *Site) {
		hv1 := s.AddHost(newHost("hv1", newVM("web", 12, 0.3)))
		hv2 := s.AddHost(newHost("hv2", newVM("db", 32, 0.3).pinned()))
		s.AddHost(newHost("hv3"))
		s.WarmUp()
		hv1.sendByVirsh("web", hv2)
		time.Sleep(time.Minute)
		hv2.RestartWithJournal(hv2.ReadJournal())
		hasLeft := func() bool { return s.Where("web") != "hv2" }
		if s.Await(55*time.Minute, hasLeft) {
			s.T.Fatalf("within the hour: %s", s.DescribeLayout())
		}
		if !s.Await(30*time.Minute, hasLeft) {
			s.T.Errorf("after the hour: %s", s.DescribeLayout())
		}
	})
}

func TestHourlyJobOfAHostDoesNotMoveVMsForEver(t *testing.T) {
	require.Time(t)
	Run(t, "auto", func(s *Site) {
		busy := newFilledHost("hv1", 8, 4)
		busy.JobGiB = 22
		s.AddHost(busy)
		s.AddHost(newFilledHost("hv2", 8, 4))
		time.Sleep(time.Hour)
		first := len(s.ListSuccessfulMigrations())
		time.Sleep(time.Hour)
		if second := len(s.ListSuccessfulMigrations()) - first; first == 0 || second > 0 {
			s.T.Errorf("%d migrations in the first hour and %d in the second, want some and none", first, second)
		}
	})
}

func TestHostWhoseCoresAreAllTakenCountsAsFull(t *testing.T) {
	Run(t, "auto", func(s *Site) {
		began := time.Now()
		hv1 := s.AddHost(newFilledHost("hv1", 1, 8))
		s.AddHost(newHost("hv2")).restartWithStatus(func(status *host.Status) {
			status.CPU.Busy = time.Hour + 16*time.Since(began)
		})
		s.WarmUp()
		if c := Ask[api.Capacity](hv1, "GET /capacity", nil); len(c.Silent) > 0 || c.Fits {
			s.T.Errorf("capacity says %s", formatJSON(c))
		}
		if m := hv1.AskDryRun("").Moves[0]; !strings.Contains(m.Reason, "all its cores") {
			s.T.Errorf("the dry run says %s", formatJSON(m))
		}
	})
}

// residentSampler lets each VM occupy the same memory.
type residentSampler struct {
	*simulated.Sampler
	mib uint64
}

func (r residentSampler) Sample(all []bpf.Sample) ([]bpf.Sample, error) {
	all, err := r.Sampler.Sample(all)
	for i := range all {
		all[i].RSS = r.mib << 20
		all[i].Absent = slices.DeleteFunc(slices.Clone(all[i].Absent), func(a bpf.Absence) bool { return a.Signal == bpf.SignalRSS })
	}
	return all, err
}

// Each host of 64 GiB has ten VMs of 8 GiB, which occupy less. After a failure they count with their full size.
func TestDryRunComesTrueWithOvercommit(t *testing.T) {
	require.Time(t)
	for occupiedMiB, want := range map[uint64][]int{3277: {6, 10, 10}, 4600: {4, 6, 6}} {
		Run(t, "auto", func(s *Site) {
			s.Config.Planner.MemoryOvercommit = 2
			for _, h := range s.addThreeHosts(10, 8) {
				h.EditOptions = func(o *agent.Options) { o.Sampler = residentSampler{simulated.NewSampler(h.driver), occupiedMiB} }
				h.RestartWithJournal(nil)
			}
			time.Sleep(10 * time.Minute)
			h := s.Hosts[0]
			loss, plan := h.AskLoss(), h.AskDryRun("")
			left := h.Drain(api.DrainRequest{}).VMs
			if got := []int{10 - len(loss.Homeless), countLeaving(&plan), 10 - left}; !slices.Equal(got, want) {
				s.T.Errorf("with %d MiB each, capacity, the dry run and the drain place %v VMs, want %d", occupiedMiB, got, want)
			}
		})
	}
}

// hv1 needs 18 of its 16 cores and hv2 11, and each VM of hv1 is too large for hv2.
//
//ci:raced
func TestSwapIsCompleted(t *testing.T) {
	require.Time(t)
	busy := func(name string, cores float64) VMSpec { return VMSpec{Name: name, VCPUs: 9, GiB: 4, Cores: cores} }
	hosts := []HostSpec{newHost("hv1", busy("a", 9), busy("b", 9)), newHost("hv2", busy("c", 5.5), busy("d", 5.5))}
	runHosts(t, "auto", hosts, func(s *Site, _ []*Host) {
		time.Sleep(15 * time.Minute)
		migrations := s.ListSuccessfulMigrations()
		if got := listPurposes(migrations); !slices.Equal(got, []api.Purpose{"make-room", "contention"}) {
			s.T.Fatalf("migrations for %v: %s", got, s.DescribeLayout())
		}
		if gap := migrations[1].Started.Sub(*migrations[0].Ended); gap > 30*time.Second || migrations[1].VM == migrations[0].VM {
			s.T.Errorf("%s has followed %s after %v", migrations[1].VM, migrations[0].VM, gap)
		}
	})
}

func TestArrivingVMIsNotTheHostsOwnMemory(t *testing.T) {
	full := newHost("hv2", newVM("db", 24, 0.3), newVM("mail", 6, 0.3))
	full.OwnGiB = 2
	runHosts(t, "auto", []HostSpec{newHost("hv1", newVM("web", 32, 0.3)), full}, func(s *Site, hv []*Host) {
		hv[0].sendByHand("web", hv[1])
		time.Sleep(3 * time.Minute)
		if got := listPurposes(s.ListSuccessfulMigrations()); !slices.Equal(got, []api.Purpose{"manual"}) {
			s.T.Errorf("migrations for %v: %s", got, s.DescribeLayout())
		}
	})
}
