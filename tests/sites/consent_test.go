package sites

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
)

// drawSizes returns a host of 64 GiB whose guests use 35 % of their sizes.
func drawSizes(name string, sizes ...float64) MemoryHost {
	host := MemoryHost{GiB: 64}
	for i, size := range sizes {
		host.Guests = append(host.Guests, MemoryGuest{Name: fmt.Sprint(name, "-", i), GiB: size, PeakGiB: 0.35 * size})
	}
	return host
}

func TestHostsOwnJobIsNoConsentToOvercommit(t *testing.T) {
	t.Parallel()
	site := MemorySite{Hosts: []MemoryHost{drawSizes("hv1", 16, 16, 16, 8), drawSizes("hv2", 16, 16, 16, 8)}}
	site.Hosts[0].JobGiB = 9

	r := PlayConsentSite(t, site.WithRecurringOverloads())

	if r.HighestRatio > 1 || r.LostCS == 0 {
		t.Errorf("no host had allocated more than 56 of its 64 GiB: %+v", r)
	}
}

func TestSmallExcessDoesNotGrow(t *testing.T) {
	t.Parallel()
	site := MemorySite{Hosts: []MemoryHost{drawSizes("hv1", 16, 16, 16, 8, 9)}}
	for _, name := range []string{"hv2", "hv3"} {
		site.Hosts = append(site.Hosts, drawSizes(name, 16, 16, 16, 8, 4))
	}
	played := site.WithRecurringOverloads()
	played.RestartsAgents = true

	r := PlayConsentSite(t, played)

	if len(r.Exceeded) > 0 || r.LostCS == 0 {
		t.Errorf("the operator has exceeded one host by 1 GiB: %+v", r)
	}
}

func TestRandomSitesKeepTheirCeilings(t *testing.T) {
	for _, seed := range []uint64{1, 2} {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			site := DrawConsentSite(seed)
			site.DrainsFirst, site.RestartsAgents, site.ReplacesGuests = seed == 1, true, true
			site.RestartsGuests = true

			r := PlayConsentSite(t, site)

			if len(r.Exceeded)+len(r.LackedGiB) > 0 || r.Migrations == 0 {
				t.Errorf("%+v", r)
			}
		})
	}
}

func expectOperatorGiB(t *testing.T, p *memoryPlay, when string, want ...float64) {
	t.Helper()
	for i, h := range p.Hosts {
		got := *Ask[api.Status](h, "GET /status", nil).Host.MemoryUse.OperatorMiB / gib
		if got != want[i] {
			t.Errorf("%s, %s counts %g GiB as the operator's, want %g: %s", when, h.Name, got, want[i], p.DescribeLayout())
		}
	}
}

func TestOnlyTheOperatorChangesTheStoredAllocation(t *testing.T) {
	sets := []guestSet{{count: 9, size: 8, peak: 1}, {count: 5, size: 8, peak: 1}}
	runGuestSets(t, "advise", 0, sets, func(p *memoryPlay) {
		source, destination := p.Hosts[0], p.Hosts[1]
		expectOperatorGiB(t, p, "at first", 72, 40)

		if !source.Drain(api.DrainRequest{Overcommit: true, Force: true}).Done() {
			t.Fatalf("VMs stay: %s", p.DescribeLayout())
		}
		p.restartAgents()
		p.Pass(2 * time.Minute)
		expectOperatorGiB(t, p, "after a drain with consent and a restart", 72, 40)

		p.DestroyVM("hv1-0")
		p.Pass(deletionDelay)
		expectOperatorGiB(t, p, "after the deletion of a guest that was away", 64, 40)

		source.BringBack()
		p.Pass(time.Minute)
		expectOperatorGiB(t, p, "after the return", 64, 40)

		if err := source.MigrateDirectly(p.T.Context(), "hv1-1", destination); err != nil {
			t.Fatal(err)
		}
		p.Pass(time.Minute)
		expectOperatorGiB(t, p, "after virsh migrate", 56, 48)
	})
}

func TestReliefStatesItsWorstCase(t *testing.T) {
	runGuestSets(t, "auto", 0, overcommittedTrio, func(p *memoryPlay) {
		if !p.Await(10*time.Minute, func() bool { return len(p.ListSuccessfulMigrations()) > 0 }) {
			t.Fatal("no VM has left the overloaded host")
		}

		const worstCase = "it would lack 15 GiB, and the kernel could kill a VM" // 76 GiB, of which 61 are usable
		first := p.ListSuccessfulMigrations()[0]
		if !strings.Contains(first.Why, worstCase) || !strings.Contains(first.Summary, worstCase) {
			t.Errorf("reason: %s\nsummary: %s", first.Why, first.Summary)
		}
	})
}

// Each guest is a quarter of a host, so none fits into the margin.
func TestBlockedReliefNamesTheSettingThatEndsIt(t *testing.T) {
	large := guestSet{count: 5, size: 16, peak: 5}
	runGuestSets(t, "auto", 0, []guestSet{large, large}, func(p *memoryPlay) {
		p.Pass(6 * time.Minute)
		if len(p.ListMigrations()) > 0 {
			t.Fatalf("a VM has exceeded the ceiling: %s", p.DescribeLayout())
		}

		setting := regexp.MustCompile(`planner.memory_overcommit = (\d\.\d+) allows that`)
		plan := fmt.Sprint(p.Hosts[1].AskPlan().Hosts)
		health := fmt.Sprint(Ask[api.Health](p.Hosts[1], "GET /health", nil).Problems)
		advice := setting.FindStringSubmatch(health)
		if advice == nil || !setting.MatchString(plan) {
			t.Fatalf("health: %s\nplan: %s", health, plan)
		}

		p.Config.Planner.MemoryOvercommit, _ = strconv.ParseFloat(advice[1], 64)
		p.restartAgents()
		if !p.Await(10*time.Minute, func() bool { return len(p.ListSuccessfulMigrations()) > 0 }) {
			t.Errorf("the advised ratio of %s has not let a VM leave", advice[1])
		}
	})
}
