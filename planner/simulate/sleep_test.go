package simulate

import (
	"fmt"
	"slices"
	"testing"
)

// risingSetup has five hosts of four cores and ten VMs, which need 0.1 cores each, and from step rises on 1.5.
func risingSetup(steps, rises int) Setup {
	s := Setup{Name: "rising", Step: 300, Steps: steps, CoreMIPS: 1000, Warmup: 12}.Corrected()
	for i := range 5 {
		s.Hosts = append(s.Hosts, Host{ID: fmt.Sprint("host-", i), PEs: 4, MIPS: 1000, Memory: 16384, Bandwidth: 1000, Power: &PowerML110G4})
	}
	demand := slices.Concat(slices.Repeat([]float32{0.05}, rises), slices.Repeat([]float32{0.75}, steps-rises))
	for i := range 10 {
		s.VMs, s.Start = append(s.VMs, VM{ID: fmt.Sprint("vm-", i), VCPUs: 2, MIPS: 2000, Memory: 1024, Demand: demand}), append(s.Start, i%5)
	}
	return s.WithRealCopies()
}

func TestHostsSleepAndAreWoken(t *testing.T) {
	for policy, sleep := range map[string]*Sleep{"headroom": {}, "balance-30": {Low: 0.45, High: 0.81, Window: 8}} {
		o := Options{Policy: policy, Sleep: sleep, NoVerdicts: true}
		calm, err := Run(risingSetup(96, 96), o)
		if err != nil || calm.AwakeShare <= 0.4 || calm.AwakeShare > 0.5 || calm.Wakes > 0 || calm.Contention > 0 || calm.RefusedMoves > 0 {
			t.Errorf("%s: in calm two of five hosts should stay awake: %+v, %v", policy, calm, err)
		}
		var contention []float64
		o.OnStep = func(s StepSummary) { contention = append(contention, s.Contention) }
		busy, err := Run(risingSetup(96, 48), o)
		if err != nil || busy.Wakes != 3 || busy.RefusedMoves > 0 {
			t.Fatalf("%s: all sleepers should be woken once: %+v, %v", policy, busy, err)
		}
		if last := len(contention) - 1; contention[last] == 0 || contention[last] > contention[last-12] {
			t.Errorf("%s: the boots should cost contention, and end it: %v", policy, contention)
		}
	}
}

func TestSleepIsRefusedWhereItIsNotModelled(t *testing.T) {
	unequal := risingSetup(24, 24)
	unequal.Hosts[0].PEs++
	for name, c := range map[string]Case{
		"unequal hosts":  {unequal, Options{Policy: "headroom", Sleep: &Sleep{}}},
		"faults":         {risingSetup(24, 24), Options{Policy: "headroom", Sleep: &Sleep{}, Faults: Faults{FailedMigrations: 0.1}}},
		"a bad price":    {risingSetup(24, 24), Options{Policy: "headroom", Sleep: &Sleep{Price: -1}}},
		"no band":        {risingSetup(24, 24), Options{Policy: "reactive", Sleep: &Sleep{}}},
		"another policy": {risingSetup(24, 24), Options{Policy: "none", Sleep: &Sleep{}}},
	} {
		if _, err := Run(c.Setup, c.Options); err == nil {
			t.Errorf("%s is accepted", name)
		}
	}
}
