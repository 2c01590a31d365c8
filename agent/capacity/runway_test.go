package capacity

import (
	"math"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/planner"
	"headroom/planner/packing"
)

var now = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)

func TestThinMetadataEndsTheRunway(t *testing.T) {
	metadata := api.StorageSpace{CapacityBytes: 100 << 20, UsedBytes: 90 << 20, GrowthBytesPerDay: new(int64(1 << 20)), FullInS: 10 * 86400}
	pools := []api.StoragePool{{Name: "thin", Host: "hv1", Metadata: &metadata}}
	got := computeRunway(runwayInput{Now: now, Storage: pools, WhyUnknown: "hv2 is missing", IsLate: func() bool { return false }}).Summary()
	if !strings.Contains(got, "thin (metadata) on hv1 is full in about 10 days") {
		t.Error(got)
	}
}

func TestHorizonIsOnlyPromisedIfAllResourcesLast(t *testing.T) {
	for want, r := range map[string]api.Runway{
		"and runs out in January 2027 at the earliest": {State: api.RunwayBeyondYear,
			Trends: []api.RunwayTrend{{Resource: api.ResourceCPU}, {Resource: api.ResourceMemory, EarliestAt: now}}},
		"No number of hosts": {State: api.RunwayEnds,
			Trends: []api.RunwayTrend{{Resource: api.ResourceCPU, State: api.RunwayEnds}, {Resource: api.ResourceStorage, State: api.RunwayEnds}}},
	} {
		if got := strings.Join(r.Explain(), " "); !strings.Contains(got, want) || strings.Contains(got, ", add") {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// computeWithin returns the runway of newGrowingInput. Time is up after some looks at the clock.
func computeWithin(looks int) *api.Runway {
	in := newGrowingInput()
	in.IsLate = func() bool { looks--; return looks < 0 }
	return computeRunway(in)
}

// newGrowingInput has three hosts whose memory lasts for weeks.
func newGrowingInput() runwayInput {
	in := runwayInput{Now: now, IsLate: func() bool { return false }}
	for _, id := range []planner.HostID{"a", "b", "c"} {
		h := planner.Host{ID: id, Complete: true, View: planner.ClusterView{Stable: true}, Capacity: planner.Capacity{CPU: 8, Memory: 100 << 10},
			VMs: []planner.VM{{ID: planner.VMID(id), VCPUs: 1, Memory: 40 << 10}}}
		in.Reports = append(in.Reports, packing.NewHostReport(h, nil, planner.DefaultPolicy(), now))
	}
	in.Cluster.Cluster = packing.NewCluster(in.Reports, 0, planner.DefaultPolicy(), now)
	in.AddHosts = func(model *packing.HostReport, count int) packing.Changed {
		return in.Cluster.Apply(packing.Scenario{Hosts: count, HostLike: model.ID})
	}
	for day := range 20 {
		in.History.Cores = append(in.History.Cores, 3)
		in.History.AllocatedMiB = append(in.History.AllocatedMiB, float64(1024*(82+2*day)))
	}
	return in
}

func TestTimeLimitNeverChangesADate(t *testing.T) {
	whole, seen := computeWithin(math.MaxInt), map[api.RunwayPart]bool{}
	for looks := 0; !seen[""]; looks++ {
		got := computeWithin(looks)
		seen[got.TimedOut] = true
		text := strings.Join(got.Explain(), " ")
		want := map[api.RunwayPart]string{
			api.RunwayPartDates:     "Runway unknown: the computation has reached its time limit.",
			api.RunwayPartExtension: whole.Summary() + " " + whole.DescribeMargin() + " How many more hosts would last 80 days is unknown",
			"":                      strings.Join(whole.Explain(), " "),
		}[got.TimedOut]
		if !strings.HasPrefix(text, want) {
			t.Errorf("after %d steps: %s", looks, text)
		}
	}
	if len(seen) != 3 {
		t.Errorf("the parts that have timed out are %v", seen)
	}
}

func TestPoolThatIsFullOrAboutToBeEndsTheRunway(t *testing.T) {
	for want, space := range map[string]api.StorageSpace{
		"Runway: none, because storage pool nas is full.": {CapacityBytes: 1 << 40, UsedBytes: 1 << 40, IsFull: true},
		"storage pool nas is full within 3 hours.":        {IsSurge: true, GrowthBytesPerDay: new(int64(1 << 42)), FullInS: 10000},
	} {
		r := computeRunway(runwayInput{Now: now, Storage: []api.StoragePool{{Name: "nas", Data: space}}, IsLate: func() bool { return false }})
		if got := strings.Join(r.Explain(), " "); !strings.Contains(got, want) || strings.Contains(got, ", add") {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestUnclearGrowthPromisesNoDuration(t *testing.T) {
	for swing, want := range map[float64]string{0: "last until at least March 2027", 0.5: "no date, because the growth of CPU is unclear"} {
		in := newGrowingInput()
		for day := range in.History.Cores {
			in.History.Cores[day] += swing * float64(day%3)
			in.History.AllocatedMiB[day] = float64(116<<10 + 200*day)
		}
		in.Storage = []api.StoragePool{{Name: "nas", Data: api.StorageSpace{CapacityBytes: 1 << 40, GrowthBytesPerDay: new(int64(1 << 35))}}}

		r := computeRunway(in)
		if !strings.Contains(r.Summary(), want) || len(r.Trends) != 2 {
			t.Errorf("want %q, and no date for a pool whose watcher has none: %v", want, r.Explain())
		}
	}
}

func TestMarginNeedsNoHistory(t *testing.T) {
	in := newGrowingInput()
	want := computeRunway(in).Margin
	in.History.Cores, in.History.AllocatedMiB = nil, nil

	got := computeRunway(in).Margin
	if got.CPU != api.AmpleMargin || got.Memory < 0.25 || got.Memory > 2.0/3 || math.Abs(got.Memory-want.Memory) > 0.02 {
		t.Errorf("%+v without history, and %+v with it", got, want)
	}
}

func TestUnclearGrowthNeverRulesOutAPurchase(t *testing.T) {
	r := &api.Runway{State: api.RunwayEnds, LastsByMigrations: true,
		Trends: []api.RunwayTrend{{Resource: api.ResourceMemory, State: api.RunwayEnds, PerDay: 1}, {Resource: api.ResourceCPU, IsUnclear: true}}}

	withdrawPromises(r)

	if got := r.DescribeRemedy(); r.LastsByMigrations || !strings.Contains(got, "Watch CPU: its growth is unclear, and may need a new host") {
		t.Error(got)
	}
}
