package drain

import (
	"testing"

	"headroom/tests/lab/labtest"
)

func TestMain(m *testing.M) { labtest.Main(m) }

func TestShapes(t *testing.T) { playScenarios(t, listShapes()...) }

func TestKilledAgents(t *testing.T) { playScenarios(t, listKills()...) }

func TestAdvice(t *testing.T) { playScenarios(t, adviceCases...) }

func TestMaintenance(t *testing.T) { playScenarios(t, maintenanceCases...) }

func TestControl(t *testing.T) { playScenarios(t, controlCases...) }

// playScenarios plays the cases that can run concurrently, and then the others one by one.
func playScenarios(t *testing.T, scenarios ...scenario) {
	sites := newSitePool(t)
	concurrent := labtest.NewLanes(t, lanes)

	for _, c := range scenarios {
		if !c.isAlone {
			concurrent.Run(c.name, func(t *testing.T) { sites.acquire(t).play(t, &c) })
		}
	}

	concurrent.Wait()

	for _, c := range scenarios {
		if c.isAlone {
			t.Run(c.name, func(t *testing.T) { sites.acquire(t).play(t, &c) })
		}
	}
}
