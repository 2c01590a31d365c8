package sites

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"headroom/cmd/headroom/actions"
	"headroom/cmd/headroom/display"
)

// drawZoned returns the hosts of DrawAdvised. Two of three sites have zones, and groups with at most one VM in each.
func drawZoned(seed uint64) []HostSpec {
	const groups = 3

	random := rand.New(rand.NewPCG(seed, 135))
	hosts := DrawAdvised(seed).Hosts

	zones := pick(random, 0, 2, 3)
	if zones == 0 {
		return hosts
	}

	byZone := make([][]*VMSpec, zones)

	for i := range hosts {
		h := &hosts[i]
		h.Zone = fmt.Sprint("rack", i%zones+1)

		for v := range h.VMs {
			byZone[i%zones] = append(byZone[i%zones], &h.VMs[v])
		}
	}

	for group := range groups {
		for _, zone := range random.Perm(zones)[:2] {
			if len(byZone[zone]) == 0 {
				continue
			}

			if vm := pick(random, byZone[zone]...); vm.Apart == "" {
				vm.Apart = fmt.Sprint("zones:quorum", group)
			}
		}
	}

	return hosts
}

// ApplyRandomPlan approves the steps of a random site's plan in their order, and returns their number.
// Each must migrate: the plan has judged it as its real source and destination do.
func ApplyRandomPlan(t *testing.T, seed uint64) (steps int, result Result) {
	Run(t, "advise", func(s *Site) {
		s.addHosts(drawZoned(seed))
		s.WarmUp()

		j := &judge{Site: s}
		plan := s.Hosts[0].AskPlan()

		for _, r := range s.Hosts[0].ApproveSteps(plan.ListMoves()) {
			if r.State != actions.Migrated {
				vms := display.NameVMs(r.Migration)
				j.report(Contradiction, "the step of %s to %s is %s: %s", vms, r.Migration.To.Name, r.State, r.Reason)
			}
		}

		j.checkRules()

		steps, result = len(plan.Steps), j.Result
	})

	return steps, result
}
