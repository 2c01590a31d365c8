package advice

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/planner"
	"headroom/planner/packing"
	"headroom/predict"
)

var testTime = time.Date(2026, 1, 5, 12, 0, 0, 0, time.UTC)

func newForecast(cores float64, step time.Duration, steps int) predict.Forecast {
	peak := planner.ConstantDemand(cores).Peak
	return predict.Forecast{Ready: true, Method: "naive", Step: step, Steps: slices.Repeat([]predict.Quantiles{peak}, steps), Peak: peak}
}

// newSnapshot returns a host of 64 cores with quiet VMs. Sizes are in GiB.
func newSnapshot(name string, size planner.MiB, vms ...planner.MiB) *packing.Planning {
	h := planner.Host{ID: planner.HostID(name), Name: name, Complete: true, View: planner.ClusterView{Stable: true},
		Capacity: planner.Capacity{CPU: 64, Memory: 1024 * size}}
	for i, size := range vms {
		id := fmt.Sprintf("%s-%03d", name, i)
		h.VMs = append(h.VMs, planner.VM{ID: planner.VMID(id), Name: id, VCPUs: 2, Memory: 1024 * size, Measured: true,
			HasDirtyRate: true, CPU: newForecast(0.125, time.Minute, 2)})
	}
	return packing.NewPlanning(testTime, h, nil, planner.State{}, planner.DefaultPolicy())
}

func newInput(snapshots ...*packing.Planning) planInput {
	var reports []*packing.HostReport
	for _, s := range snapshots {
		reports = append(reports, newReport(s))
	}
	return newInputOf(reports...)
}

func newReport(s *packing.Planning) *packing.HostReport {
	report := packing.NewHostReport(s.Host, nil, s.Policy, testTime)
	report.Planning = s
	return report
}

func newInputOf(reports ...*packing.HostReport) planInput {
	start := packing.NewCluster(reports, 0, planner.DefaultPolicy(), testTime).NewPreview()
	return planInput{Start: start, IsLate: func() bool { return false }}
}

func TestStandingStepIsKeptWhileItIsValid(t *testing.T) {
	in := newInput(newSnapshot("a", 64, 16, 16), newSnapshot("b", 64), newSnapshot("c", 64))
	best := computePlan(in).Steps[0].plannedMigration
	valid := plannedMigration{VM: "a-001", From: "a", To: "c", Cause: planner.CauseBalance}
	for standing, want := range map[plannedMigration]plannedMigration{
		valid:                                valid,
		{VM: "gone", From: "a", To: "c"}:     best,
		{VM: "a-001", From: "a", To: "a"}:    best,
		{VM: "a-001", From: "a", To: "gone"}: best,
	} {
		in.Standing = []plannedMigration{standing}
		if steps := computePlan(in).Steps; len(steps) != 1 || steps[0].plannedMigration != want || best == valid {
			t.Errorf("after %+v there are %d steps, want only %+v", standing, len(steps), want)
		}
	}
}

func TestStandingStepsGiveWayToANewHost(t *testing.T) {
	full := newSnapshot("a", 128, slices.Repeat([]planner.MiB{8}, 12)...)
	in := newInput(full, newSnapshot("b", 128), newSnapshot("c", 128))
	for _, step := range computePlan(newInput(full, newSnapshot("b", 128))).Steps {
		in.Standing = append(in.Standing, step.plannedMigration)
	}
	for id, h := range computePlan(in).After {
		if len(h.VMs) != 4 {
			t.Errorf("%s ends with %d VMs, want 4", id, len(h.VMs))
		}
	}
}

func TestBalancingKeepsFailoverInSmallAndLargeClusters(t *testing.T) {
	for _, tiny := range []int{0, checkedVMs} {
		// Host c must keep 80 GiB free for the two VMs of host a, which only migrate together.
		pair := newSnapshot("a", 100, 40, 40)
		pair.Host.VMs[0].Policy.Affinity = []string{"a-001"}
		small := newSnapshot("b", 100, append(slices.Repeat([]planner.MiB{8}, 11), slices.Repeat([]planner.MiB{0.001}, tiny)...)...)
		plan := computePlan(newInput(pair, small, newSnapshot("c", 100)))
		if len(plan.Steps) != 2 || plan.WhyLosesFailover != "" {
			t.Errorf("with %d tiny VMs: %d steps, want 2; %s", tiny, len(plan.Steps), plan.WhyLosesFailover)
		}
	}
}

func TestLateSearchIsTruncated(t *testing.T) {
	in := newInput(newSnapshot("a", 64, 16, 16), newSnapshot("b", 64))
	in.IsLate = func() bool { return true }
	if plan := computePlan(in); !plan.IsTruncated || len(plan.Steps) > 0 {
		t.Errorf("%d steps, truncated %v", len(plan.Steps), plan.IsTruncated)
	}
}

// FuzzPlanning plans with whatever another host sends.
func FuzzPlanning(f *testing.F) {
	query := packing.Query{Profiles: true, Devices: true, Planning: true}
	seed := newReport(newSnapshot("a", 64, 16, 16))
	vms, _ := seed.EncodePage(query)
	host, _ := seed.EncodePage(packing.Query{PlanningHost: true})
	f.Add(vms, host)
	f.Add(vms[:len(vms)-1], host)
	f.Add(bytes.ReplaceAll(vms, []byte("a-001"), []byte("a-000")), host)
	f.Add(vms, []byte(`{"host":{"draining":true}}`))
	f.Fuzz(func(t *testing.T, vms, host []byte) {
		report, err := packing.ReadHostReport(query, func(packing.Query) ([]byte, error) { return vms, nil })
		if err != nil {
			return
		}
		report.ID = "a"
		if report.ReadPlanning(host, testTime) != nil {
			return
		}
		in := newInputOf(report, newReport(newSnapshot("b", 64)), newReport(newSnapshot("c", 64, 16, 16, 16)))
		for _, step := range computePlan(in).Steps {
			if step.From == step.To {
				t.Errorf("%s migrates to its own host", step.VM)
			}
		}
	})
}

func TestPlanKeepsZonesApartWhereverTheRivalIs(t *testing.T) {
	group := []string{"zones:db"}
	rival := planner.Need{VM: "rival", From: "d", Memory: 1024, Rules: planner.Rules{AntiAffinity: group}}

	for where, addRival := range map[string]func(*planner.Host){
		"nowhere":  func(*planner.Host) {},
		"running":  func(h *planner.Host) { h.VMs[0].Policy.AntiAffinity = group },
		"arriving": func(h *planner.Host) { h.Incoming = []planner.Incoming{{Need: rival, Stranded: true}} },
		"reserved": func(h *planner.Host) { h.Held = []planner.Need{rival} },
	} {
		full, empty, other := newSnapshot("a", 64, 16, 16, 16), newSnapshot("b", 64), newSnapshot("c", 64, 16)
		full.Host.Zone, empty.Host.Zone, other.Host.Zone = "west", "east", "east"

		full.Host.VMs[0].Policy.AntiAffinity = group
		full.Host.VMs[1].Policy.Pin, full.Host.VMs[2].Policy.Pin = planner.PinHere, planner.PinHere
		addRival(&other.Host)

		steps := computePlan(newInput(full, empty, other)).Steps

		entersZone := slices.ContainsFunc(steps, func(step plannedStep) bool { return step.VM == "a-000" })
		if entersZone != (where == "nowhere") {
			t.Errorf("with its rival %s, the VM enters the zone: %v", where, entersZone)
		}
	}
}

// Gossip, and so the layout, shows an uncordon seconds after the reports do.
func TestFreshStepsGiveWayIfThePlanHasToGrow(t *testing.T) {
	full := newSnapshot("a", 128, slices.Repeat([]planner.MiB{8}, 12)...)
	in := newInput(full, newSnapshot("b", 128), newSnapshot("c", 128))
	want := len(computePlan(in).Steps)

	for _, step := range computePlan(newInput(full, newSnapshot("b", 128))).Steps {
		in.Standing = append(in.Standing, step.plannedMigration)
	}
	in.IsStandingFresh = true

	if got := len(computePlan(in).Steps); got != want {
		t.Errorf("%d steps, want %d", got, want)
	}
}

func TestIncomingVMCountsWithItsDemand(t *testing.T) {
	host := newSnapshot("a", 64, 4).Host
	need := planner.Need{VM: "analytics", Memory: 4096, CPU: planner.ConstantDemand(32)}
	host.Incoming = []planner.Incoming{{Need: need, Stranded: true}}

	load, peak := describeLoad(&host), comparePeaks(&api.ClusterPlan{At: testTime}, &host, &host).CPU
	if load.VMs != 2 || *load.CPU < 0.5 || peak.Before < 0.5 || peak.After > 0.51 {
		t.Errorf("%d VMs use %v of the cores, and peak at %+v; want half", load.VMs, *load.CPU, peak)
	}
}
