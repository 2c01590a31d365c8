package proxmox

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/proxmox/judge"
)

// newSizedSite has VMs under HA with these sizes in GiB, on h0, h1 and h2. Each node has 64 GiB.
func newSizedSite(version int, scheduler judge.Scheduler, sizesByNode ...[]int) *judge.Site {
	site := &judge.Site{Version: version, Storage: judge.Ceph, Scheduler: scheduler, Nodes: equalNodes}
	for i, sizes := range sizesByNode {
		for _, gib := range sizes {
			id := 100 + len(site.Guests)
			g := newHAGuest(id, fmt.Sprint("guest", id), equalNodes[i].Name)
			g.Cores, g.LimitMiB, g.UsedMiB = 2, gib<<10, gib<<10
			site.Guests = append(site.Guests, g)
		}
	}
	return site
}

// newFewLargeSite has the fewest guests on h1, but as much memory in use as elsewhere.
func newFewLargeSite(scheduler judge.Scheduler) *judge.Site {
	return newSizedSite(9, scheduler, []int{9, 9, 9, 9}, []int{18, 18}, []int{6, 6, 6, 6, 6, 6})
}

// newLargeLastSite has a large guest that HA places after it has spread two small ones.
func newLargeLastSite(scheduler judge.Scheduler) *judge.Site {
	return newSizedSite(9, scheduler, []int{8, 8, 28}, []int{10, 10, 10}, []int{11, 11, 11})
}

// newUnmanagedSite has h1 filled by a guest without HA, which version 8 does not count.
func newUnmanagedSite(version int, scheduler judge.Scheduler) *judge.Site {
	site := newSizedSite(version, scheduler, []int{24}, []int{44}, []int{2})
	site.Guests[1].HA = judge.HA{}
	return site
}

// newContainerSite has a container on h1 that uses little of its large limit, so that "static" takes h2 for emptier.
func newContainerSite(scheduler judge.Scheduler) *judge.Site {
	site := newSizedSite(9, scheduler, []int{24}, []int{56}, []int{44})
	site.Guests[1].IsContainer, site.Guests[1].UsedMiB = true, 4<<10
	return site
}

// newPreferringSite has two guests on h0 that prefer h1.
func newPreferringSite() *judge.Site {
	site := newSizedSite(9, judge.Static, []int{20, 20}, []int{30}, []int{30})
	for _, g := range site.Guests[:2] {
		g.HA.Priorities = map[string]int{"h0": 3, "h1": 2, "h2": 1}
	}
	return site
}

// crowdingCases are about the failure of h0.
var crowdingCases = map[string]struct {
	site      *judge.Site
	isHarmful bool
	remedy    string // a part of it; empty: there is none
}{
	"basic, equal nodes":            {newSizedSite(9, judge.Basic, []int{18, 18}, []int{18, 18}, []int{18, 18}), false, ""},
	"basic, few large guests":       {newFewLargeSite(judge.Basic), true, "`static`"},
	"static, few large guests":      {newFewLargeSite(judge.Static), false, ""},
	"dynamic, few large guests":     {newFewLargeSite(judge.Dynamic), false, ""},
	"static, a large guest last":    {newLargeLastSite(judge.Static), true, ""},
	"dynamic, a large guest last":   {newLargeLastSite(judge.Dynamic), true, ""},
	"basic, version 8, without HA":  {newUnmanagedSite(8, judge.Basic), true, ""},
	"static, version 8, without HA": {newUnmanagedSite(8, judge.Static), true, ""},
	"static, version 9, without HA": {newUnmanagedSite(9, judge.Static), false, ""},
	"static, a container":           {newContainerSite(judge.Static), true, ""},
	"dynamic, a container":          {newContainerSite(judge.Dynamic), false, ""},
	"static, priorities":            {newPreferringSite(), true, "priorities"},
}

func TestCrowdingIsPredictedForEachScheduler(t *testing.T) {
	for name, c := range crowdingCases {
		t.Run(name, func(t *testing.T) {
			simulate(t, equalNodes, func(s *simulation) {
				s.buildSite(c.site)
				s.startAgents()
				time.Sleep(10 * time.Minute)

				var down []casualty
				s.change(func() { down = s.rehearseFailure("h0", "") })
				if (len(down) > 0) != c.isHarmful {
					t.Fatalf("the site is not what it is meant to be: these guests are down: %v", down)
				}

				capacity := s.checkCapacity()
				want := map[bool]judge.RecoveryVerdict{true: judge.Warned, false: judge.PlainlyOK}[c.isHarmful]
				if got := readRecoveryVerdict(&capacity, "h0"); got != want {
					t.Fatalf("the verdict is %q, want %q: %s", got, want, capacity.Summary())
				}

				problem := s.findFailoverProblem(api.SubjectHACrowding)
				if strings.Contains(problem, "h0") != c.isHarmful || c.isHarmful && capacity.Verdict.IsOK() {
					t.Errorf("health has %q; %s", problem, capacity.Summary())
				}
				if c.isHarmful {
					s.checkCrowdingRemedy(capacity.Hosts[0].Overfilled.Remedy, c.remedy)
				}
			})
		})
	}
}

func (s *simulation) checkCrowdingRemedy(remedy, want string) {
	if (remedy == "") != (want == "") || !strings.Contains(remedy, want) {
		s.t.Fatalf("the remedy is %q, want %q", remedy, want)
	}
	if remedy == "" {
		return
	}

	var down []casualty
	s.change(func() {
		s.followCrowdingRemedy(remedy, "h0")
		down = s.rehearseFailure("h0", "")
	})
	time.Sleep(10 * time.Minute)

	if loss := s.checkCapacity().Hosts[0]; len(down) > 0 || loss.Overfilled != nil {
		s.t.Errorf("after the remedy, these guests are down: %v; %q", down, loss.ExplainRecovery())
	}
}

func TestTightClusters(t *testing.T) {
	for seed := range uint64(6) {
		result := PlayTight(t, seed)
		if result.Failures[judge.PlainlyOK].Harmful+result.Failures[judge.Unknown].All+result.Useless > 0 {
			t.Errorf("seed %d: %+v", seed, result)
		}
	}
}

// Version 8 reports less than a VM takes, and the rest must not count both as its need and as its node's own use.
func TestAssessmentOfVersion8CountsUnclearMemoryOnce(t *testing.T) {
	for arriving, want := range map[int]judge.RecoveryVerdict{24: judge.PlainlyOK, 28: judge.Warned} {
		simulate(t, equalNodes, func(s *simulation) {
			site := newSizedSite(8, judge.Static, []int{arriving}, []int{18, 18}, []int{2})
			site.Guests[0].HA.Priorities = map[string]int{"h0": 3, "h1": 2, "h2": 1}
			s.buildSite(site)

			capacity := s.askForCapacity(false)
			if got := readRecoveryVerdict(&capacity, "h0"); got != want {
				t.Errorf("with %d GiB, the verdict is %q, want %q: %s", arriving, got, want, capacity.Summary())
			}
		})
	}
}
