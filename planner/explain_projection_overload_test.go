package planner

import (
	"slices"
	"testing"
	"time"

	"headroom/internal/units"
)

func TestChartedOverloadIsThatOfTheCharts(t *testing.T) {
	overloads := 0

	for _, level := range []float64{0.5, 2, 2.5, 4} {
		for _, slope := range []float64{0, 0.05, 0.5} {
			h := *testHost("a", 8, 16384)

			for _, name := range []VMID{"x", "y", "z"} {
				vm := testVM(name, 1024, demandShape{level: level, spread: 0.1})
				vm.Far.CPU = demandShape{level: level, slope: slope, spread: 0.1}.forecast()
				vm.Observed.CPU = Observed{Past: slices.Repeat([]float32{0.25, 3.1, 0.75}, 300), PastUntil: epoch}
				h.VMs = append(h.VMs, vm)
			}

			now := epoch.Add(7 * time.Minute)
			charts, _ := h.ProjectUsualLoad(now)
			want := charts[units.CPU].FindOverload()

			forecasts := h.ProjectForecasts(now)
			if !slices.Equal(forecasts[units.CPU].Day, charts[units.CPU].Day) {
				t.Errorf("level %v, slope %v: the next day differs from that of the chart", level, slope)
			}

			if got := forecasts[units.CPU].FindOverload(); !got.Equal(want) {
				t.Errorf("level %v, slope %v: the overload is at %v, and in the chart at %v", level, slope, got, want)
			}

			overloads += boolToInt(!want.IsZero())
		}
	}

	if overloads == 0 {
		t.Error("no chart shows an overload")
	}
}
