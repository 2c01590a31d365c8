package planner

import (
	"math"
	"path/filepath"
	"testing"

	"headroom/cmd/headroom/recorded"
	"headroom/planner/simulate"
)

func TestSimulatorReproducesCloudSim(t *testing.T) {
	// This share allows for the rounding of CloudSim's output.
	const tolerance = 0.001

	day, err := recorded.ReadPublished(filepath.Join(requireTraces(t), "20110303"))
	if err != nil {
		t.Fatal(err)
	}

	// This is the output of CloudSim 3.0.3, with the files sorted by name.
	for policy, want := range map[string]struct{ kWh, migrations float64 }{
		"dvfs":        {802.75, 0},
		"thr-mmt-0.8": {192.62, 26711},
		"iqr-mmt-1.5": {189.98, 26282},
		"mad-mmt-2.5": {185.79, 26556},
		"lr-mmt-1.2":  {163.48, 27859},
		"lr-mc-1.2":   {151.07, 23380},
	} {
		t.Run(policy, func(t *testing.T) {
			t.Parallel()

			got, err := simulate.Run(day, simulate.Options{Policy: policy})
			if err != nil {
				t.Fatal(err)
			}

			differs := func(got, want float64) bool { return math.Abs(got-want) > tolerance*want }
			if differs(got.EnergyKWh, want.kWh) || differs(float64(got.Migrations), want.migrations) {
				t.Errorf("%.2f kWh and %d migrations, want %+v", got.EnergyKWh, got.Migrations, want)
			}
		})
	}
}
