package simulate

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sort"
	"strconv"
	"strings"
	"testing"
)

// planetlab reads one day from a folder of unpacked traces, with the files sorted by name as in CloudSim.
func planetlab(t testing.TB, root, day string, hosts int, memory float64) Setup {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(root, day, "*"))
	if err != nil || len(names) == 0 {
		t.Fatalf("no traces of %s in %s: %v", day, root, err)
	}
	sort.Strings(names)
	var demand [][]float32
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		var x []float32
		for _, word := range strings.Fields(string(text))[:288] {
			v, err := strconv.Atoi(word)
			if err != nil {
				t.Fatal(err)
			}
			x = append(x, float32(v)/100)
		}
		demand = append(demand, x)
	}
	return PlanetLab(day, names, demand, hosts, memory)
}

// madeDay returns a small day in the manner of PlanetLab's: low and noisy demand, and some busy hours.
func madeDay(memory float64) Setup {
	rng := rand.New(rand.NewPCG(1, 2))
	var names []string
	var demand [][]float32
	for i := range 80 {
		level, busyFrom := 2+rng.IntN(20), rng.IntN(288)
		x := make([]float32, 288)
		for step := range x {
			percent := rng.IntN(2 * level)
			if i%4 == 0 && step >= busyFrom && step < busyFrom+36 {
				percent += 55
			}
			x[step] = float32(percent) / 100
		}
		names, demand = append(names, fmt.Sprintf("vm%02d", i)), append(demand, x)
	}
	return PlanetLab("made", names, demand, 60, memory)
}

// figures are what a policy must come to, within a tolerance.
type figures struct {
	policy          string
	kwh, migrations float64
}

func checkFigures(t *testing.T, s Setup, tolerance float64, list []figures) {
	for _, want := range list {
		t.Run(s.Name+"/"+want.policy, func(t *testing.T) {
			r, err := Run(s, Options{Policy: want.policy})
			if err != nil {
				t.Fatal(err)
			}
			t.Logf("%.2f kWh, %d migrations, SLATAH %.2f %%, PDM %.2f %%",
				r.EnergyKWh, r.Migrations, r.SLATAHPercent, r.PDMPercent)
			if math.Abs(r.EnergyKWh-want.kwh) > tolerance*want.kwh {
				t.Errorf("energy %.2f kWh, want %.2f", r.EnergyKWh, want.kwh)
			}
			if math.Abs(float64(r.Migrations)-want.migrations) > tolerance*want.migrations {
				t.Errorf("%d migrations, want %.0f", r.Migrations, want.migrations)
			}
			if s.KeepIdle && r.VMsAtEnd != r.VMs {
				t.Errorf("%d of %d VMs are left", r.VMsAtEnd, r.VMs)
			}
		})
	}
}

// TestCloudSimFidelity holds CloudSim's policies to their results, within 1 %. The figures of the made day
// are not CloudSim's: they are those of this code at a time when tests/safety/planner agreed with CloudSim 3.0.3.
func TestCloudSimFidelity(t *testing.T) {
	checkFigures(t, madeDay(4096), 0.01, []figures{
		{"dvfs", 62.37, 0}, {"thr-mmt-0.8", 16.00, 2732}, {"iqr-mmt-1.5", 16.61, 2985},
		{"mad-mmt-2.5", 16.19, 2831}, {"lr-mmt-1.2", 12.92, 1783}, {"lr-mc-1.2", 11.59, 1244},
	})
}

// TestCorrectedCloudSim does the same with a CloudSim that enforces memory and deletes no VM,
// on hosts with 16 GiB. If HEADROOM_TRACES names a directory of unpacked traces, it also compares the day 20110303.
func TestCorrectedCloudSim(t *testing.T) {
	checkFigures(t, madeDay(16384).Corrected(), 0.01, []figures{
		{"lr-mmt-1.2", 18.85, 172}, {"iqr-mmt-1.5", 19.26, 489}, {"thr-mmt-0.8", 18.77, 143},
	})
	if root := os.Getenv("HEADROOM_TRACES"); root != "" {
		checkFigures(t, planetlab(t, root, "20110303", 800, 16384).Corrected(), 0.01, []figures{
			{"lr-mmt-1.2", 221.84, 2410}, {"iqr-mmt-1.5", 227.64, 7349}, {"thr-mmt-0.8", 225.68, 5686},
		})
	}
}
