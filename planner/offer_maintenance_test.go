package planner

import (
	"slices"
	"testing"
)

func TestMaintenanceModeIsNoLastingRefusal(t *testing.T) {
	const why = "b is in HA's restart mode"
	for _, isClosed := range []bool{true, false} {
		host := Host{ID: "b", InMaintenance: isClosed}
		refusals := host.Refusals(&Need{From: "a", Operator: true, HardwareProblems: []string{why}}, DefaultPolicy())

		i := slices.IndexFunc(refusals, func(r Refusal) bool { return r.Kind == RefuseHardware || r.Kind == RefuseUnhealthy })
		if i < 0 || refusals[i].isLasting() == isClosed {
			t.Errorf("in maintenance: %t; refusals: %+v", isClosed, refusals)
		}
	}
}
