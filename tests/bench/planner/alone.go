package main

import (
	"fmt"
	"slices"

	"headroom/planner/simulate"
)

// measureAlone runs only headroom with its default settings, and prints its column of the table "Sets". The
// baselines are deterministic, so after a change to the planner those of the last page still hold.
func measureAlone(o options, _ *results) error {
	for _, t := range slices.Backward(allTraces) {
		if len(o.dirs) > 0 && !slices.Contains(o.dirs, t.dir) {
			continue
		}
		sets, err := readSets(o.traces, t.dir, o.days)
		if err != nil {
			return err
		}
		var b batch
		for _, s := range sets {
			if len(o.sets) > 0 && !slices.Contains(o.sets, s.label()) {
				continue
			}
			printRow := func(mean total) {
				fmt.Printf("| %s | %s | %s / %s |\n", t.dir, s.label(), formatThousands(mean.Contention), formatThousands(mean.Migrations))
			}
			if err := b.addRuns(s.Setup, simulate.Options{Policy: ours}, s.countPlacements(), printRow); err != nil {
				return err
			}
		}
		if len(b.cases) == 0 {
			return fmt.Errorf("%s has none of the sets %q", t.dir, o.sets)
		}
		if err := b.runAll(); err != nil {
			return fmt.Errorf("%s: %w", t.dir, err)
		}
	}
	return nil
}
