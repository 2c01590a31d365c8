package packing

import (
	"maps"
	"slices"
	"strings"
	"time"

	"headroom/internal/blocker"
	"headroom/planner"
	"headroom/predict"
)

// Preview is a cluster after some steps of a plan, as the hosts' own planners and N+1 would see it. A step returns a
// new one, so an attempt is undone by dropping its result. It is not safe for concurrent use.
type Preview struct {
	Now   time.Time
	Check *MoveCheck
	// Hosts must not be changed.
	Hosts map[planner.HostID]*PlannedHost
	// IDs are those of the Hosts, sorted.
	IDs []planner.HostID
}

// PlannedHost is a host of a Preview, with what gossip would say about it.
type PlannedHost struct {
	Planning
	Digest planner.Peer
}

// NewPreview returns the cluster before the first step. Each report must have a Planning.
func (c *Cluster) NewPreview() *Preview {
	preview := &Preview{Now: c.now, Check: c.NewMoveCheck(), Hosts: map[planner.HostID]*PlannedHost{}}

	for _, h := range c.hosts {
		preview.setHost(*h.Planning)
	}

	preview.IDs = slices.Sorted(maps.Keys(preview.Hosts))

	return preview
}

func (p *Preview) setHost(planning Planning) {
	planning.Host = planning.Host.WithAssumedDemand()
	planning.Host.RenewSums()

	digest := planner.HostDigest(planning.Host, planning.Policy, p.Now)
	digest.CPUModel = "" // hosts name their processors differently, so only a comparison counts

	p.Hosts[planning.Host.ID] = &PlannedHost{Planning: planning, Digest: digest}
}

// After returns the cluster after the migration that a round has decided on.
func (p *Preview) After(decided *planner.Conclusion) *Preview {
	decision, ids := &decided.Decision, decided.ListVMs()
	source, destination := p.Hosts[decision.Host].Planning, p.Hosts[decision.To].Planning

	source.Host.VMs = slices.Clone(source.Host.VMs)
	destination.Host.Capacity.CPU += destination.Host.IsolatedCoresFor(decision.Need)

	for _, id := range ids {
		migrateVM(id, &source.Host, &destination.Host)
	}

	next := new(*p)
	next.Check = p.Check.After(ids, decision.Host, decision.To)
	next.Hosts = maps.Clone(p.Hosts)
	next.setHost(source)
	next.setHost(destination)

	return next
}

// migrateVM overwrites the VMs of the source.
func migrateVM(id planner.VMID, source, destination *planner.Host) {
	i := slices.IndexFunc(source.VMs, func(vm planner.VM) bool { return vm.ID == id })
	vm := source.VMs[i]

	source.VMs = slices.Delete(source.VMs, i, i+1)
	source.Storage = changePools(source.Storage, planner.StorageSpace.AfterDeparture, &vm)
	destination.Storage = changePools(destination.Storage, planner.StorageSpace.AfterArrival, &vm)

	vm.AddBlocker(blocker.New(blocker.Planned, "its step of the plan")) // no VM migrates twice
	vm.ZoneRival = ""
	vm.DiskBypass, vm.NetworkBypass = destination.Channels.FindBypass(vm.Routes)

	if slowdown := source.CoresPerCore(destination.CoreSpeed); slowdown != 1 {
		slowDownVM(&vm, slowdown)
	}

	destination.VMs = append(slices.Clip(destination.VMs), vm)
}

// slowDownVM puts a VM on cores that take slowdown times as long.
func slowDownVM(vm *planner.VM, slowdown float64) {
	vm.CPU = scaleForecast(vm.CPU, slowdown)
	vm.Far.CPU = scaleForecast(vm.Far.CPU, slowdown)
	vm.NowCPU *= planner.Cores(slowdown)
	vm.OlderLoad = vm.OlderLoad.Scale(slowdown)

	seen := &vm.Observed.CPU
	seen.Now.Demand *= slowdown
	seen.BurstVariance *= float32(slowdown * slowdown)
	seen.Past = slices.Clone(seen.Past)

	for i := range seen.Past {
		seen.Past[i] *= float32(slowdown)
	}
}

func scaleForecast(f predict.Forecast, factor float64) predict.Forecast {
	f.Steps = slices.Clone(f.Steps)

	for level := range f.Peak {
		f.Peak[level] *= factor
		for step := range f.Steps {
			f.Steps[step][level] *= factor
		}
	}

	return f
}

// CheckZone notes in a need what a destination would hear from the hosts of its zone.
func (p *Preview) CheckZone(need *planner.Need, to planner.HostID) {
	zone := p.Hosts[to].Host.Zone

	rule := planner.NewZoneRule(need.VM, need.AntiAffinity)
	if !rule.Applies(p.Hosts[need.From].Host.Zone, zone) {
		return
	}

	for _, id := range p.IDs {
		mate := &p.Hosts[id].Host
		if !strings.EqualFold(mate.Zone, zone) {
			continue
		}

		if rival, isFound := rule.FindRival(mate); isFound {
			need.ZoneRefusals = []planner.Refusal{planner.RefuseZone(rival.Name, mate.Name)}
		}

		need.OffZoneRival = max(need.OffZoneRival, need.FindOffZoneRival(mate.OffGuests))
	}
}
