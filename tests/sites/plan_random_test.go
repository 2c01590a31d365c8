package sites

import (
	"fmt"
	"math/rand/v2"
	"regexp"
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

// sourceVerdicts are the reasons for which a source drops a step when it weighs it again, with the present demand.
var sourceVerdicts = regexp.MustCompile(
	`no migration for load balancing|would not relieve enough contention|N\+1 (would be lost|holds without it)`,
)

// AppliedPlan is what came of approving a whole plan.
type AppliedPlan struct {
	Result
	// Steps counts all, and Reweighed those that their source has dropped with one of the sourceVerdicts.
	Steps, Reweighed int
}

// ApplyRandomPlan approves the steps of a random site's plan in their order. No destination may refuse one.
func ApplyRandomPlan(t *testing.T, seed uint64) (out AppliedPlan) {
	Run(t, "advise", func(s *Site) {
		s.addHosts(drawZoned(seed))
		s.WarmUp()

		j := &judge{Site: s}
		plan := s.Hosts[0].AskPlan()

		for _, r := range s.Hosts[0].ApproveSteps(plan.ListMoves()) {
			switch vms := display.NameVMs(r.Migration); {
			case r.State == actions.Migrated:
			case r.State == actions.Dropped && sourceVerdicts.MatchString(r.Reason):
				t.Logf("the source has dropped the step of %s: %s", vms, r.Reason)

				out.Reweighed++
			default:
				j.report(Contradiction, "the step of %s to %s is %s: %s", vms, r.Migration.To.Name, r.State, r.Reason)
			}
		}

		j.checkRules()

		out.Steps, out.Result = len(plan.Steps), j.Result
	})

	return out
}
