package main

import (
	"cmp"
	"slices"

	"headroom/tests/bench/workload"
)

const gib = 1024 // MiB

// recipes are the sites whose VMs contend for CPU.
var recipes = slices.Concat(
	workload.FindRecipes("tuning-1", "tuning-2", "tuning-3", "tuning-4", "held-out-2", "held-out-3", "held-out-4"),
	findSmallRecipes("small-1", "small-2", "held-out-6", "held-out-7"),
	workload.FindRecipes("overloaded", "ordinary"))

// findSmallRecipes lets sites count among those with small hosts, also if they are held out.
func findSmallRecipes(names ...string) []workload.Recipe {
	found := workload.FindRecipes(names...)
	for i := range found {
		found[i].Role = workload.Small
	}
	return found
}

// site is a site that whole agents can play.
type site struct{ *workload.Site }

// baseline is the score of a simulated balancer.
type baseline struct {
	Name string
	workload.Score
}

func findBestBaseline(all []baseline) baseline {
	return slices.MinFunc(all, func(a, b baseline) int { return cmp.Compare(a.Lost, b.Lost) })
}

// scoreBaselines returns the balancers that aim at CPU contention, in the same order for every site.
func (s *site) scoreBaselines() (all []baseline, fixed audit, _ error) {
	var player workload.BaselinePlayer
	for _, b := range workload.ListBaselines(10, 60, 300) {
		_, migrations, err := player.Play(s.Site, b)
		if err != nil {
			return nil, fixed, err
		}
		all = append(all, baseline{b.String(), s.JudgeMigrations(migrations)})
		if b == workload.FixedBaseline {
			fixed = s.auditMigrations(migrations)
		}
	}
	return all, fixed, nil
}
