package planner

import (
	"fmt"
	"path/filepath"
	"testing"

	"headroom/planner/simulate"
	"headroom/tests/bench/harness"
	"headroom/tests/bench/workload"
)

const (
	// timings is how often each site is played, each time with another placement, order of hosts and random numbers.
	timings = 4
	// overloadsPerSite is how many unexplained overloads are played on each site whose load recurs.
	overloadsPerSite = 6
)

// ablations are the parts of its knowledge that -ablations takes from the planner.
var ablations = map[string]simulate.Parts{
	"the near forecast": simulate.NearForecast,
	"the far forecast":  simulate.FarForecast,
	"both forecasts":    simulate.NearForecast | simulate.FarForecast,
	"the history":       simulate.CommonPast,
}

// scoresByName has a score for each timing of each baseline or ablation.
type scoresByName map[string][]workload.Score

// site is what was measured on a site.
type site struct {
	plannerRuns
	baselines, ablated scoresByName
}

func playSite(t *testing.T, drawn *workload.Site, known harness.Knowledge, cache string) *site {
	s := &site{ablated: scoresByName{}}
	s.siteID = siteID{drawn.Recipe.Name, drawn.Hardware}

	var placements []*workload.Site

	for timing := range timings {
		placed, err := drawn.WithOtherPlacement(timing)
		failOnError(t, err)
		placements = append(placements, placed)
	}

	s.Timings = playPlanner(placements, known, 0)
	t.Logf("%s hardware: %+v", s.Hardware, s.Timings)

	if drawn.Recurs() {
		s.Reliefs = relieveOverloads(t, drawn.WithPlacement(harness.SearchPlacement(drawn, known)), known)
	}

	if *record != "" {
		return s
	}

	if *ablates {
		for name, parts := range ablations {
			s.ablated[name] = playPlanner(placements, known, parts)
		}
	}

	path := filepath.Join(cache, fmt.Sprintf("%s-%s-baselines.gob", s.Name, s.Hardware))
	s.baselines = computeOnce(t, path, func() (scoresByName, error) { return playBaselines(placements) })

	return s
}

func playPlanner(placements []*workload.Site, known harness.Knowledge, without simulate.Parts) []workload.Score {
	var scores []workload.Score

	for timing, placed := range placements {
		migrations := harness.Play(placed, known, harness.Options{Timing: uint64(timing), Without: without})
		scores = append(scores, placed.JudgeMigrations(migrations))
	}

	return scores
}

func playBaselines(placements []*workload.Site) (scoresByName, error) {
	var player workload.BaselinePlayer

	scores := scoresByName{}

	for _, placed := range placements {
		for _, baseline := range workload.ListAllBaselines(placed.Hardware) {
			played, migrations, err := player.Play(placed, baseline)
			if err != nil {
				return nil, err
			}

			name := baseline.String()
			scores[name] = append(scores[name], played.JudgeMigrations(migrations))
		}
	}

	return scores, nil
}

func relieveOverloads(t *testing.T, placed *workload.Site, known harness.Knowledge) (reliefs []harness.Relief) {
	for seed := range uint64(overloadsPerSite) {
		overload, err := harness.DrawOverload(placed, known, seed)
		failOnError(t, err)
		reliefs = append(reliefs, overload.Relieve(harness.Options{Timing: seed}))
	}

	return reliefs
}
