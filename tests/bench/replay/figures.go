package main

import (
	"headroom/tests/bench/report"
	"headroom/tests/bench/workload"
)

// figures is the last line. The medians are of the contended sites. The worst ratio and the reversals include the
// overloaded site.
type figures struct {
	Contention           *float64 `json:"contention_ratio"`
	WorstContention      *float64 `json:"worst_contention_ratio"`
	Migrations           *float64 `json:"moves_ratio"`
	Reversed             *float64 `json:"reversed_percent"`
	AdviceChanges        *float64 `json:"advice_changes"`
	HeldOutContention    *float64 `json:"held_out_contention_ratio"`
	HeldOutMigrations    *float64 `json:"held_out_moves_ratio"`
	OverloadedMigrations *float64 `json:"overloaded_moves"`
	NeedlessMigrations   *float64 `json:"needless_moves"`
	sumFigures
	recurringFigures
	resourceFigures
	answerFigures
	listedFigures
}

// negligibleLoss is the least loss that enters a ratio, in core-seconds or VM-seconds. A baseline may lose nothing.
const negligibleLoss = 60

func lossRatio(lost, other float64) float64 {
	return max(negligibleLoss, lost) / max(negligibleLoss, other)
}

func (r *result) best() baseline { return findBestBaseline(r.Baselines) }

func (r *result) contentionRatio() float64 {
	return lossRatio(r.Agents.Lost, r.best().Lost)
}

func (r *result) migrationsRatio() float64 {
	return float64(max(1, r.Agents.Migrations)) / float64(max(1, r.best().Migrations))
}

func computeFigures(results []*result) (f figures) {
	contention, migrationList := map[workload.Role][]float64{}, map[workload.Role][]float64{}
	var migrations, reversed int
	var worst float64
	for _, r := range results {
		switch r.Role {
		case workload.Ordinary:
			f.AdviceChanges = new(float64(r.AdviceChanges))
			continue
		case workload.Small:
			continue
		case workload.Overloaded:
			f.OverloadedMigrations = new(float64(r.Agents.Migrations))
		}
		contention[r.Role] = append(contention[r.Role], r.contentionRatio())
		migrationList[r.Role] = append(migrationList[r.Role], r.migrationsRatio())
		migrations += r.Agents.Migrations
		reversed += r.Agents.Reversed
		worst = max(worst, r.contentionRatio())
	}
	if len(contention) > 0 {
		f.WorstContention = &worst
		f.Reversed = new(100 * float64(reversed) / float64(max(1, migrations)))
	}
	f.Contention = findMedian(append(contention[workload.Tuning], contention[workload.HeldOut]...))
	f.Migrations = findMedian(append(migrationList[workload.Tuning], migrationList[workload.HeldOut]...))
	f.HeldOutContention = findMedian(contention[workload.HeldOut])
	f.HeldOutMigrations = findMedian(migrationList[workload.HeldOut])
	return f
}

func findMedian(ratios []float64) *float64 {
	if len(ratios) == 0 {
		return nil
	}
	return new(report.NewTypical(ratios).Median)
}
