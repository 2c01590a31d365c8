package packing

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"testing"
	"time"

	"headroom/internal/blocker"
	"headroom/planner"
	"headroom/predict"
)

var plannedAt = time.Date(2026, 1, 5, 12, 1, 0, 0, time.UTC)

func newWavyWeek(highest float64) planner.Observed {
	week := make([]float32, planner.PastSteps)
	for i := range week {
		week[i] = float32(highest * math.Abs(math.Sin(float64(i)/40)))
	}

	return planner.Observed{
		Past:      week,
		PastUntil: plannedAt.Add(-time.Minute),
		Now:       predict.Present{Demand: 1, Known: true},
	}
}

func newPlannedReport(vms int) *HostReport {
	host := planner.Host{ID: "a", Name: "a", Complete: true, Capacity: planner.Capacity{CPU: 640, Memory: 1 << 20}}
	peak := planner.ConstantDemand(2).Peak

	for i := range vms {
		vm := planner.VM{ID: planner.VMID(fmt.Sprintf("vm%03d", i)), VCPUs: 4, Memory: 4096, Measured: true}
		vm.CPU = predict.Forecast{
			Ready:  true,
			Method: "ar",
			Step:   time.Minute,
			Steps:  []predict.Quantiles{peak},
			Peak:   peak,
		}
		vm.Far.CPU = vm.CPU
		vm.Observed = planner.Observations{CPU: newWavyWeek(3), Mem: newWavyWeek(4000)}
		vm.Directions = planner.Directions{Sent: []byte{byte(i), 2, 3}, Received: []byte{4, 5}}
		vm.Disks = []planner.Disk{{Target: "vda", Source: "/images/disk"}}
		vm.AddBlocker(blocker.New(blocker.Job, "its backup"))

		host.VMs = append(host.VMs, vm)
	}

	report := NewHostReport(host, nil, planner.DefaultPolicy(), plannedAt)
	report.Planning = NewPlanning(plannedAt, host, nil, planner.State{}, planner.DefaultPolicy())

	return report
}

func sendPlanning(t *testing.T, sent *HostReport, receivedAt time.Time) (_ *HostReport, size int) {
	got, err := ReadHostReport(Query{Profiles: true, Devices: true, Planning: true}, func(q Query) ([]byte, error) {
		page, err := sent.EncodePage(q)
		size += len(page)

		return page, err
	})
	if err != nil {
		t.Fatal(err)
	}

	page, _ := sent.EncodePage(Query{PlanningHost: true})
	if err := got.ReadPlanning(page, receivedAt); err != nil {
		t.Fatal(err)
	}

	return got, size
}

func isRoundedWeek(got, want []float32) bool {
	tolerance := float64(slices.Max(want)) / math.MaxUint16

	return slices.EqualFunc(got, want, func(a, b float32) bool { return math.Abs(float64(a-b)) <= tolerance })
}

func TestPlanningSurvivesItsPages(t *testing.T) {
	sent, otherClock := newPlannedReport(60), plannedAt.Add(time.Hour)

	got, size := sendPlanning(t, sent, otherClock)
	if size < 2*maxPageBytes || len(got.Planning.Host.VMs) != len(sent.VMs) {
		t.Fatalf("%d VMs in %d bytes", len(got.Planning.Host.VMs), size)
	}

	for i, vm := range got.Planning.Host.VMs {
		want := sent.Planning.Host.VMs[i]
		cpu, memory := vm.Observed.CPU, vm.Observed.Mem

		if !isRoundedWeek(cpu.Past, want.Observed.CPU.Past) || !isRoundedWeek(memory.Past, want.Observed.Mem.Past) {
			t.Errorf("the weeks of %s differ", vm.ID)
		}

		if cpu.Now != want.Observed.CPU.Now || otherClock.Sub(cpu.PastUntil) != time.Minute {
			t.Errorf("%s has the present %+v, and a week until %v", vm.ID, cpu.Now, cpu.PastUntil)
		}

		vm.Observed = want.Observed
		if !reflect.DeepEqual(vm, want) {
			t.Fatalf("got %+v, want %+v", vm, want)
		}
	}
}

func TestWeekOfAProfileTravelsOnce(t *testing.T) {
	got, _ := sendPlanning(t, newPlannedReport(1), plannedAt)

	week, profile := got.Planning.Host.VMs[0].Observed.CPU.Past, got.VMs[0].Need.Profile.Demand()[0].History
	if &week[0] != &profile[0] {
		t.Error("the planner's week of CPU demand is not that of the profile")
	}
}
