package sites

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/agent/simulated"
)

// guestSet is equal guests on one host of 64 GiB.
type guestSet struct {
	count        int
	size, peak   float64
	kindOfMemory simulated.GuestMemory
}

// runGuestSets fails if a host runs out of memory.
func runGuestSets(t *testing.T, mode string, ratio float64, sets []guestSet, fn func(*memoryPlay)) {
	t.Parallel()

	var site MemorySite
	for i, set := range sets {
		host := MemoryHost{GiB: 64}
		for k := range set.count {
			host.Guests = append(host.Guests, MemoryGuest{Name: fmt.Sprint("hv", i+1, "-", k), GiB: set.size, PeakGiB: set.peak, GuestMemory: set.kindOfMemory})
		}
		site.Hosts = append(site.Hosts, host)
	}

	if lacked := runMemorySite(t, mode, site, ratio, fn); len(lacked) > 0 {
		t.Errorf("hosts have lacked so many GiB: %v", lacked)
	}
}

// halfEmpty returns hosts with so many guests of 8 GiB, of which 7 fit by allocation.
func halfEmpty(counts ...int) (sets []guestSet) {
	for _, count := range counts {
		sets = append(sets, guestSet{count: count, size: 8, peak: 3.5})
	}
	return sets
}

// overcommittedTrio has 72 GiB allocated on each host, in guests that fit into the margin of the automatic ceiling.
var overcommittedTrio = slices.Repeat([]guestSet{{count: 18, size: 4, peak: 1.75}}, 3)

func TestOvercommittedSiteIsRelievedWithoutASetting(t *testing.T) {
	runGuestSets(t, "auto", 0, overcommittedTrio, func(p *memoryPlay) {
		p.Pass(8 * time.Minute)
		relieved := p.sumLostCPU()
		p.Pass(10 * time.Minute)

		if lost, count := p.sumLostCPU(), len(p.ListMigrations()); lost > relieved+1 || lost > 700 || count > 8 {
			t.Errorf("%.0f core-seconds are lost with %d migrations: %s", lost, count, p.DescribeLayout())
		}
	})
}

func TestAvoidableExcessEnds(t *testing.T) {
	sets := []guestSet{{}, {count: 10, size: 8, peak: 5}, {count: 8, size: 8, peak: 1}}
	runGuestSets(t, "auto", 0, sets, func(p *memoryPlay) {
		p.Pass(20 * time.Minute)

		for _, h := range p.Hosts {
			if len(h.ListVMs()) > 7 {
				t.Errorf("%s keeps an avoidable excess: %s", h.Name, p.DescribeLayout())
			}
		}
	})
}

func TestReliefCreatesNoFirstExcess(t *testing.T) {
	runGuestSets(t, "auto", 0, halfEmpty(7, 7, 7), func(p *memoryPlay) {
		p.Pass(10 * time.Minute)

		if p.hasOvercommitted() || p.sumLostCPU() == 0 {
			t.Errorf("the site is overcommitted, or was not overloaded: %s", p.DescribeLayout())
		}
	})
}

func TestDrainOffersOvercommitAndTheExcessEnds(t *testing.T) {
	runGuestSets(t, "auto", 0, append([]guestSet{{}}, halfEmpty(6, 6, 6)...), func(p *memoryPlay) {
		p.Hosts[0].Drain(api.DrainRequest{})
		source := p.Hosts[1]

		offer := strings.Join(source.AskDryRun("force=true").Explain(), " ")
		if !strings.Contains(offer, "With --overcommit, 4 more") || !strings.Contains(offer, "hv3 would lack 11 GiB (118 % allocated, 52 % used by guests)") {
			t.Errorf("the dry run says: %s", offer)
		}
		if source.Drain(api.DrainRequest{Force: true}).Done() || p.hasOvercommitted() {
			t.Fatalf("a drain has overcommitted without consent: %s", p.DescribeLayout())
		}
		if !source.Drain(api.DrainRequest{Overcommit: true}).Done() {
			t.Fatalf("VMs stay in spite of the consent: %s", p.DescribeLayout())
		}

		Ask[api.Drain](source, "DELETE /drain", nil)
		if !p.Await(20*time.Minute, func() bool { return max(len(p.Hosts[2].ListVMs()), len(p.Hosts[3].ListVMs())) <= 7 }) {
			t.Errorf("the excess stays: %s", p.DescribeLayout())
		}
	})
}

func TestGuestsReturnToTheirOvercommittedHost(t *testing.T) {
	sets := []guestSet{{count: 8, size: 8, peak: 2}, {count: 8, size: 8, peak: 2}, {count: 8, size: 8, peak: 2}}
	runGuestSets(t, "advise", 0, sets, func(p *memoryPlay) {
		source, before := p.Hosts[1], p.DescribeLayout()
		if !source.Drain(api.DrainRequest{Overcommit: true, Force: true}).Done() {
			t.Fatalf("VMs stay: %s", p.DescribeLayout())
		}

		source.BringBack()
		if len(source.ListVMs()) != 8 {
			t.Errorf("%s, and before the drain %s", p.DescribeLayout(), before)
		}
	})
}

func TestMigrateOffersOvercommit(t *testing.T) {
	runGuestSets(t, "advise", 0, halfEmpty(7, 7), func(p *memoryPlay) {
		_, err := Try[api.MigrateReply](p.Hosts[0], "POST /vms/hv1-0/migrate", api.MigrateRequest{})
		if err == nil || !strings.Contains(err.Error(), "--overcommit: the host would lack 3 GiB") {
			t.Errorf("without consent: %v", err)
		}

		reply := Ask[api.MigrateReply](p.Hosts[0], "POST /vms/hv1-0/migrate", api.MigrateRequest{Overcommit: true})
		if !strings.Contains(reply.WorstCase, "it would lack 3 GiB") {
			t.Errorf("with consent, the worst case is %q", reply.WorstCase)
		}

		p.Pass(time.Minute)
		p.Hosts[1].StopAgent()
		p.Hosts[1].StartAgent()
		p.Pass(time.Minute)
		vm := Ask[api.List[api.VM]](p.Hosts[1], "GET /vms", nil).Items[0]
		if vm.Name != "hv1-0" || vm.NeededMiB != 4.125*gib {
			t.Errorf("on its new host it needs %.0f MiB (%s)", vm.NeededMiB, vm.FullSizeCause)
		}
	})
}

func TestDrainCountsGrowthThatTheUseDoesNotShow(t *testing.T) {
	full := guestSet{count: 4, size: 8, peak: 7.5}
	for name, sets := range map[string][]guestSet{
		"shared":  {full, {7, 8, 3, simulated.GuestMemory{IsShared: true}}},
		"balloon": {full, {7, 8, 3, simulated.GuestMemory{BalloonMiB: 4.5 * gib}}},
		"swap":    {full, {7, 8, 3, simulated.GuestMemory{SwappedMiB: 4.5 * gib}}},
		"KSM":     {full, {7, 8, 7.5, simulated.GuestMemory{MergedShare: 0.6}}},
		"booted":  {{6, 8, 1, simulated.GuestMemory{FillTime: 20 * time.Minute}}, full},
	} {
		for _, ratio := range []float64{0, 2} {
			t.Run(fmt.Sprint(name, ratio), func(t *testing.T) {
				runGuestSets(t, "advise", ratio, sets, func(p *memoryPlay) {
					isPromised := p.Hosts[1].AskDryRun("overcommit=true&force=true").Fits
					left := p.Hosts[1].Drain(api.DrainRequest{Overcommit: true, Force: true}).VMs
					if isPromised || left == 0 || left == sets[1].count {
						t.Errorf("promised: %v; %d VMs stay", isPromised, left)
					}
					p.Pass(sets[0].kindOfMemory.FillTime)
				})
			})
		}
	}
}

func TestFailoverCountsRestartedGuestsAtFullSize(t *testing.T) {
	for count, want := range map[int]FailoverVerdict{6: FailoverOK, 8: FailoverAtMeasuredUse, 11: FailoverNotMet} {
		t.Run(string(want), func(t *testing.T) {
			runGuestSets(t, "advise", 0, halfEmpty(count, count, count), func(p *memoryPlay) {
				if got := p.judgeFailover(); got != want {
					t.Errorf("N+1 is %s", got)
				}
			})
		})
	}
}

func TestDryRunKnowsTheLearnedBalloonLimit(t *testing.T) {
	t.Parallel()
	Run(t, "auto", func(s *Site) {
		need := func(time.Time) simulated.Need { return simulated.Need{MemoryMiB: 7.5 * gib} }
		for _, name := range []string{"hv1", "hv2"} {
			h := HostSpec{Name: name, Cores: 16, GiB: 50, Model: &simulated.Host{BalloonsAt: 0.8}}
			for i := range 3 {
				h.VMs = append(h.VMs, VMSpec{Name: fmt.Sprint(name, "-", i), VCPUs: 4, GiB: 8, Cores: 0.3, Workload: &simulated.Workload{Need: need}})
			}
			s.AddHost(h)
		}
		s.WarmUp()
		s.Hosts[0].Drain(api.DrainRequest{})
		s.Pass(5 * time.Minute)
		s.Hosts[0].BringBack()
		s.Pass(5 * time.Minute)

		plan := s.Hosts[0].AskDryRun("")
		if !plan.Fits || plan.Now.ContentionCS < 1 || !strings.Contains(strings.Join(plan.Explain(), " "), "Balloons would inflate on hv2") {
			t.Errorf("the second dry run expects %s: %v", plan.Now.Describe(), plan.Explain())
		}
	})
}
