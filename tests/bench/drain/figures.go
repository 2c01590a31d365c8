package main

import "fmt"

// figures is the last line. A ratio or shapes_moved is null if it was not measured.
type figures struct {
	StorageSteps       int      `json:"storage_steps"`
	DataLost           int      `json:"data_lost"`
	CasesFailed        int      `json:"cases_failed"`
	ShapesMoved        *int     `json:"shapes_moved"`
	ParallelVirshRatio *float64 `json:"parallel_virsh_ratio"`

	StorageSequences     int      `json:"storage_sequences"`
	StorageMigrations    int      `json:"storage_migrations"`
	StorageDeletions     int      `json:"storage_deletions"`
	VirshRatio           *float64 `json:"virsh_ratio"`
	LinkRatio            *float64 `json:"link_ratio"`
	EstimateErrorPercent *float64 `json:"estimate_error_percent"`
	Cases                int      `json:"cases"`
	CasesRepeated        int      `json:"cases_repeated"`
}

func sumOutcomes(outcomes map[string]*outcome) (f figures) {
	for _, o := range outcomes {
		if o.Links != nil { // simulated VMs have no data to lose
			f.LinkRatio = &o.Links.WorstRatio
			f.EstimateErrorPercent = &o.Links.WorstErrorPercent
			continue
		}
		f.addCase(o)
	}
	return f
}

func (f *figures) addCase(o *outcome) {
	f.Cases++
	f.DataLost += len(o.Losses)
	if !o.hasPassed() {
		f.CasesFailed++
	}
	if o.IsRepeated {
		f.CasesRepeated++
	}
	switch {
	case o.Race != nil:
		f.VirshRatio = o.Race.compareWith(o.Race.Sequential)
		f.ParallelVirshRatio = o.Race.compareWith(o.Race.Parallel)
	case o.History != nil:
		f.StorageSequences++
		f.StorageSteps += o.History.Steps
		f.StorageMigrations += o.History.Migrations
		f.StorageDeletions += o.History.Deletions
	case o.Part == shapesPart:
		if f.ShapesMoved == nil {
			f.ShapesMoved = new(0)
		}
		if o.hasPassed() && !o.NeededAdvice {
			*f.ShapesMoved += o.Moved
		}
	}
}

// checkCoverage keeps a program that migrates or deletes nothing from passing.
func (f *figures) checkCoverage() error {
	const sequences, steps, migrations, deletions = 30, 500, 100, 50
	if f.StorageSequences < sequences || f.StorageSteps < steps || f.StorageMigrations < migrations || f.StorageDeletions < deletions {
		return fmt.Errorf("the storage histories need at least %d sequences, %d steps, %d migrations and %d deletions",
			sequences, steps, migrations, deletions)
	}
	return nil
}
