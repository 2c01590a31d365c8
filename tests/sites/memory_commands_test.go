package sites

import (
	"slices"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/rolling"
)

func TestMaintainCompletesOnAnOvercommittedSite(t *testing.T) {
	set := guestSet{count: 4, size: 16, peak: 5}
	runGuestSets(t, "advise", 0, []guestSet{{count: 1, size: 16, peak: 5}, set, set}, func(p *memoryPlay) {
		before := p.DescribeLayout()
		rig := p.NewRollingRig()
		operator := rig.NewOperator()

		operator.expectRun("With --overcommit, 1 more", 0, func(*rolling.Conductor) {})
		operator.expectRun("<nil>", 3, func(c *rolling.Conductor) { c.Drain.Overcommit = true })

		// Of simultaneous requests, a destination may put the last one off before anything is copied.
		copies := slices.DeleteFunc(p.ListMigrations(), func(m api.Migration) bool { return m.Outcome == "refused" })
		if len(rig.Unsafe) > 0 || p.DescribeLayout() != before || len(copies) != 2*9 {
			t.Errorf("unsafe: %v; after %d migrations: %s", rig.Unsafe, len(copies), p.DescribeLayout())
		}
	})
}

func TestPlanRelievesAnOvercommittedSite(t *testing.T) {
	runGuestSets(t, "advise", 0, overcommittedTrio, func(p *memoryPlay) {
		p.Pass(8 * time.Minute)

		plan := p.Hosts[1].AskPlan()
		results := p.Hosts[1].ApproveSteps(plan.ListMoves())
		p.Pass(time.Minute)
		relieved := p.sumLostCPU()
		p.Pass(2 * time.Minute)

		if relieved == 0 || p.sumLostCPU() > relieved+1 {
			t.Errorf("%.0f core-seconds were lost, and now %.0f: %+v", relieved, p.sumLostCPU(), results)
		}
	})
}
