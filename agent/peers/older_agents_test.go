package peers

import (
	"testing"

	"headroom/planner"
)

func TestOnlyAnOperatorOrAShortageLiftsTheCeiling(t *testing.T) {
	for name, c := range map[string]struct {
		need planner.Need
		want planner.OvercommitScope
	}{
		"relief for CPU by release 0.8.0": {planner.Need{}, planner.OvercommitToCeiling},
		"relief for memory":               {planner.Need{RelievesMemory: true}, planner.OvercommitAnywhere},
		"drain":                           {planner.Need{Drain: true, Home: planner.Home{Overcommit: true}}, planner.OvercommitAnywhere},
		"a rule that 0.8.0 repairs":       {planner.Need{Drain: true}, planner.OvercommitToCeiling},
		"migrate":                         {planner.Need{Operator: true}, planner.OvercommitAnywhere},
	} {
		c.need.Overcommit = planner.OvercommitAnywhere

		limitOvercommit(&c.need)

		if c.need.Overcommit != c.want {
			t.Errorf("%s has the scope %q, want %q", name, c.need.Overcommit, c.want)
		}
	}
}
