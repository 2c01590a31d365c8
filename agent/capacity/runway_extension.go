package capacity

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"headroom/agent/api"
	"headroom/agent/state"
	"headroom/planner"
	"headroom/planner/packing"
)

const (
	// An extension has at most maxNewHosts, of one of the cluster's maxModels largest sizes.
	maxNewHosts = 32
	maxModels   = 3
)

// addRemedy adds what makes the cluster last until the horizon: migrations, or else the fewest and smallest hosts.
func (f *forecast) addRemedy(out *api.Runway) {
	if f.Cluster.LacksPlaces() { // the cluster lacks their demand
		return
	}
	slow, expected, fast := f.predictGrowth(float64(out.HorizonDays))
	if purchase := f.findLastingPurchase(); purchase != nil && out.State == api.RunwayExhausted && !out.HasGrowth() {
		out.Extension, out.Uncordons = new(*purchase), f.Remedy.Uncordons
		out.Extension.FewestHosts, out.Extension.MostHosts = purchase.Hosts, purchase.Hosts
		return
	}
	if out.State != api.RunwayExhausted && f.lastsByMigrations(expected) {
		out.LastsByMigrations = true
		return
	}
	if f = f.withoutCordons(); len(f.Cordoned.ids) > 0 && f.lastsByMigrations(expected) {
		out.Uncordons = f.Cordoned.names
		return
	}
	var best *packing.HostReport
	least, count := 0, maxNewHosts
	if purchase := f.findLastingPurchase(); purchase != nil {
		least = purchase.Hosts
	}
	for _, model := range listModels(f.Reports) {
		if found := f.countHosts(expected, model, max(1, least), count); found <= count {
			best, count = model, found
		}
	}
	if best == nil {
		return
	}
	out.Extension = f.confirmPurchase(expected, best, max(1, least), count)
	if e := out.Extension; e != nil {
		out.Uncordons = f.Cordoned.names
		e.FewestHosts = f.countHosts(slow, best, least, e.Hosts-1)
		e.MostHosts = f.countHosts(fast, best, e.Hosts, 2*maxNewHosts)
	}
}

// confirmPurchase corrects an estimate to the fewest hosts with which the what-if advises no more; nil: none are found.
func (f *forecast) confirmPurchase(growth packing.Scenario, model *packing.HostReport, least, estimate int) *api.RunwayExtension {
	const maxCorrection = 2

	try := func(count int) *api.RunwayExtension {
		extended := *f
		extended.Cluster = f.AddHosts(model, count).WithoutRecentLoad()
		extended.overloaded = extended.Cluster.CountOverloaded()

		purchase := newPurchase(model, count)
		purchase.NeedsMigrations = !extended.hasCapacityAfter(growth) && !extended.hasNoDate()
		if purchase.NeedsMigrations && (f.IsLate() || !extended.lastsByMigrations(growth)) {
			return nil
		}
		return purchase
	}

	var best *api.RunwayExtension
	for count := estimate - 1; count >= least; count-- {
		fewer := try(count)
		if fewer == nil {
			break
		}
		best = fewer
	}

	for count := estimate; best == nil && count <= estimate+maxCorrection; count++ {
		best = try(count)
	}
	return best
}

// hasNoDate judges as a what-if does: each resource alone, by its margin.
func (f *forecast) hasNoDate() bool {
	f = new(*f) // findMargin changes it
	if f.IsLate() || !f.Cluster.HasCapacity() {
		return false
	}

	r := f.describeBasis()
	r.Margin = f.findMargin(true)

	return f.followCPU(r).State != api.RunwayEnds && f.followMemory(r).State != api.RunwayEnds && !f.IsLate()
}

func newPurchase(model *packing.HostReport, hosts int) *api.RunwayExtension {
	purchase := &api.RunwayExtension{Hosts: hosts, Like: model.Name, Cores: float64(model.Size().CPU), MemoryMiB: float64(model.Memory)}
	if hardware := state.DescribeHardware(model.Machine); hardware != nil {
		hardware.MemoryUse, hardware.VCPUs = 0, 0
		purchase.Hardware = *hardware
	}
	return purchase
}

// findLastingPurchase returns the hosts that N+1 needs already, unless only for a passing load; nil: it needs none.
func (in *runwayInput) findLastingPurchase() *api.RunwayExtension {
	if in.Remedy == nil || in.Remedy.IsForRecentLoad {
		return nil
	}
	return in.Remedy.Purchase
}

func (f *forecast) predictGrowth(days float64) (slow, expected, fast packing.Scenario) {
	fewCores, cores, manyCores := f.cpu.PredictRise(days + week/2.0)
	littleMiB, mib, muchMiB := f.memory.PredictRise(days)
	grow := func(cores, mib float64) packing.Scenario {
		s := f.growCPU(cores)
		s.MoreMemory = planner.MiB(mib)
		return s
	}
	return grow(fewCores, littleMiB), grow(cores, mib), grow(manyCores, muchMiB)
}

// lastsByMigrations reports whether the present hosts take some growth, if a few VMs make way.
func (f *forecast) lastsByMigrations(s packing.Scenario) bool {
	if lacking := f.sumLacking(s); lacking.CPU > 0 || lacking.Memory > 0 {
		return false
	}
	repaired, _ := f.Cluster.Apply(s).RepairFailover(packing.RepairLimits{Attempts: packing.QuickRepairAttempts, IsLate: f.IsLate})
	return f.hasCapacity(repaired)
}

// sumLacking returns what the present hosts together lack for N+1 after some growth.
func (f *forecast) sumLacking(s packing.Scenario) planner.Capacity {
	left := f.Cluster.SumAfterFailure()
	return planner.Capacity{CPU: f.needs.CPU*planner.Cores(1+s.CPUGrowth) - left.Cores, Memory: s.MoreMemory - left.FreeMemory}
}

// countHosts returns the fewest new hosts from least to most with which the cluster takes some growth, or else most+1.
// Packing is expensive, so it first tries the numbers next to the one that the sums suggest.
func (f *forecast) countHosts(s packing.Scenario, model *packing.HostReport, least, most int) int {
	const nearTries = 3
	s.HostLike = model.ID
	fits := func(count int) bool {
		s.Hosts = count
		return f.hasCapacityAfter(s)
	}
	lacking := f.sumLacking(s)
	count := int(math.Ceil(max(float64(lacking.CPU/model.Size().CPU), float64(lacking.Memory/model.Memory))))
	for try := 0; try < nearTries && least <= most; try++ {
		count = min(max(count, least), most)
		if fits(count) {
			most = count - 1
		} else {
			least = count + 1
		}
	}
	return least + sort.Search(most+1-least, func(more int) bool { return fits(least + more) })
}

// listModels returns one host of each of the largest sizes, the largest first.
func listModels(reports []*packing.HostReport) []*packing.HostReport {
	models := slices.SortedFunc(slices.Values(reports), compareSizes)
	models = slices.DeleteFunc(models, func(report *packing.HostReport) bool { return report.Closed != "" })
	models = slices.CompactFunc(models, haveSimilarSize)
	return models[:min(len(models), maxModels)]
}

// compareSizes puts the host with most memory first.
func compareSizes(a, b *packing.HostReport) int {
	return cmp.Or(cmp.Compare(b.Memory, a.Memory), cmp.Compare(b.Size().CPU, a.Size().CPU), cmp.Compare(a.Name, b.Name))
}

func haveSimilarSize(a, b *packing.HostReport) bool {
	const tolerance = 0.1 // for the hosts' own use
	return math.Abs(float64(a.Memory/b.Memory-1)) < tolerance && math.Abs(float64(a.Size().CPU/b.Size().CPU-1)) < tolerance
}
