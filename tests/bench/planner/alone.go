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
		if len(o.folders) > 0 && !slices.Contains(o.folders, t.folder) {
			continue
		}
		sets, err := readSets(o.traces, t.folder, o.days)
		if err != nil {
			return err
		}
		var b batch
		for _, s := range sets {
			if len(o.sets) > 0 && !slices.Contains(o.sets, s.label()) {
				continue
			}
			printRow := func(mean total) {
				fmt.Printf("| %s | %s | %s / %s |\n", t.folder, s.label(), formatThousands(mean.Contention), formatThousands(mean.Moves))
			}
			if err := b.addRuns(s.Setup, simulate.Options{Policy: ours}, s.countPlacements(), printRow); err != nil {
				return err
			}
		}
		if len(b.cases) == 0 {
			return fmt.Errorf("%s has none of the sets %q", t.folder, o.sets)
		}
		if err := b.runAll(); err != nil {
			return fmt.Errorf("%s: %w", t.folder, err)
		}
	}
	return nil
}
