package planner

import "testing"

func TestForecastAboveAllThreadsIsBounded(t *testing.T) {
	h := testHost("h", 32, 4096)
	h.VMs = []VM{testVM("runaway", 128, demandShape{level: 1, slope: 5, spread: 1})}
	h.VMs[0].VCPUs = 2
	if top := HostForecast(*h).Peak[4]; top > 3+1e-9 {
		t.Errorf("a VM of 2 vCPUs is forecast to use %v cores, want at most 3", top)
	}
}
