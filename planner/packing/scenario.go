package packing

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"headroom/internal/names"
	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/risk"
)

// Scenario is a change to a cluster, for capacity planning. All hosts must have told their profiles.
type Scenario struct {
	// Without are removed, and their VMs go to the other hosts.
	Without []planner.HostID
	// Hosts empty ones are added, like HostLike. A field of HostSize that is not 0 replaces its capacity.
	Hosts    int
	HostLike planner.HostID
	HostSize planner.Capacity
	// VMs more are started, with the size, the demand and the host rules of VMLike.
	VMs    int
	VMLike planner.VMID
	// CPUGrowth raises the demand of each VM by a share. MoreMemory is allocated to further VMs of the median size,
	// or smaller ones if a host has no room for many of these.
	CPUGrowth  float64
	MoreMemory planner.MiB
}

// IsZero reports whether it changes nothing.
func (s Scenario) IsZero() bool {
	return len(s.Without)+s.Hosts+s.VMs == 0 && s.CPUGrowth == 0 && s.MoreMemory == 0
}

// Changed is a cluster after a Scenario.
type Changed struct {
	*Cluster
	// Unplaced are the VMs that fit nowhere even with all hosts up.
	Unplaced []Move

	models modelsOf
}

// LacksPlaces reports whether more capacity would give any of Unplaced a host. The others are set aside.
func (c Changed) LacksPlaces() bool { return slices.ContainsFunc(c.Unplaced, Move.lacksCapacity) }

// WithComparerOf returns the result of one Apply, asking its hosts as another cluster of the same sheets does.
func (c Changed) WithComparerOf(unchanged *Cluster) Changed {
	c.Cluster = c.WithComparer(c.models.wrapComparer(unchanged.compare))
	return c
}

// maxFillers is how many VMs for each host stand for Scenario.MoreMemory at most.
const maxFillers = 16

// maxCopies is how many further VMs share the CPU growth of one at most.
const maxCopies = 8

// Apply returns the cluster after a change. VMs leave the hosts that it overloads, as far as others can take them.
func (c *Cluster) Apply(s Scenario) Changed {
	c = c.withoutExpected(isAnyHold).withArrivalsComplete()
	c.changes++ // of a copy
	models := modelsOf{vms: map[planner.VMID]*VM{}, hosts: map[planner.HostID]planner.HostID{}}
	arriving := c.newArrivals(s, models).withCPUGrowth(c, s.CPUGrowth, models)
	placing := c
	if c.basis == atFullSize && !slices.ContainsFunc(c.hosts, (*host).isOvercommitted) {
		placing = c.withBasis(byAllocation)
	}
	sources, units := []*host{arriving}, placing.listLostUnits(arriving)
	hosts := c.listAddedHosts(s, models)
	for _, h := range c.hosts {
		h = h.withCPUGrowth(c, s.CPUGrowth, models)
		sources = append(sources, h)
		if slices.Contains(s.Without, h.ID) {
			units = slices.Concat(units, placing.listWeeklyUnits(h))
			continue
		}
		if s.CPUGrowth > 0 && h.lacksCores() {
			var excess []*unit
			h, excess = placing.shedExcess(h)
			units = append(units, excess...)
		}
		hosts = append(hosts, h)
	}
	slices.SortFunc(hosts, compareNames)
	out := c.withHosts(hosts).WithComparer(models.wrapComparer(c.compare)).receiveUnits(units, sources)
	out.models = models
	return out
}

func (c *Cluster) receiveUnits(units []*unit, sources []*host) (out Changed) {
	a := c.newAnswers()
	p := a.settlePackings(1, func(int) *packing { return c.beginPacking(a, func(*host) bool { return false }).packUnits(units) })[0]
	migrations, _ := p.listMigrations(isAnyUnit)
	to := map[planner.VMID]planner.HostID{}
	for _, m := range migrations {
		if to[m.VM] = m.To; m.To == "" {
			out.Unplaced = append(out.Unplaced, m)
		}
	}
	hosts := make([]*host, len(c.hosts))
	for i, h := range c.hosts {
		hosts[i] = c.receiveVMs(h, sources, to)
	}
	out.Cluster = c.withHosts(hosts)
	return out
}

// modelsOf has the real VM or host that stands for each new one, when hosts compare processors and disks.
type modelsOf struct {
	vms   map[planner.VMID]*VM
	hosts map[planner.HostID]planner.HostID
}

func (m modelsOf) wrapComparer(compare Comparer) Comparer {
	if compare == nil {
		return nil
	}
	real := &answers{compare: compare, known: map[pair]string{}, wasRefused: map[planner.VMID]bool{}}
	return func(questions []Question) (reasons []string) {
		questions = slices.Clone(questions)
		for i, q := range questions {
			questions[i].VM = cmp.Or(m.vms[q.VM.Need.VM], q.VM)
			questions[i].Host = cmp.Or(m.hosts[q.Host], q.Host)
		}
		real.askUnanswered(questions)
		for _, q := range questions {
			reasons = append(reasons, real.known[q.key()])
		}
		return reasons
	}
}

func (c *Cluster) listAddedHosts(s Scenario, models modelsOf) (hosts []*host) {
	model := c.findHost(s.HostLike)
	for i := 0; model != nil && i < s.Hosts; i++ {
		report := model.WhenEmpty()
		report.Name = fmt.Sprintf("new-host-%d", i+1)
		report.ID = planner.HostID(fmt.Sprintf("%s of %d", report.Name, c.changes))
		if cores := float64(s.HostSize.CPU); cores > 0 {
			report.Limits[units.CPU], report.CPUs = cores, 0
		}
		if memory := s.HostSize.Memory; memory > 0 {
			report.Memory, report.Usable, report.Limits[units.Memory] = memory, memory, 0
			report.clearMemory(model.Unneeded == nil)
		}
		models.hosts[report.ID] = model.ID
		hosts = append(hosts, newHost(report, c.speed, c.now))
	}
	return hosts
}

// newArrivals returns a host that only holds the VMs which a scenario adds.
func (c *Cluster) newArrivals(s Scenario, models modelsOf) *host {
	idle := planner.NewProfile(c.now, risk.Demand{units.CPU: constantSeries(0)})
	report := c.hosts[0].WhenEmpty()
	report.ID, report.Zone, report.CoreSpeed = "", "", c.speed
	var sizes []planner.MiB
	for _, h := range c.hosts {
		for i := range h.VMs {
			vm := &h.VMs[i]
			sizes = append(sizes, vm.Need.Memory)
			for k := 0; vm.Need.VM == s.VMLike && vm.Need.Profile != nil && k < s.VMs; k++ {
				need := WithoutForecasts(&vm.Need)
				need.VM, need.Name = planner.VMID(fmt.Sprintf("%s+%d", need.VM, k+1)), fmt.Sprintf("%s+%d", need.Name, k+1)
				need.Pin = ""
				need.RuleLists().DropMandatory()
				need.Profile = planner.NewProfile(c.now, h.demandOf(vm.Need.Profile))
				models.vms[need.VM] = vm
				report.VMs = append(report.VMs, VM{Need: need, Resident: vm.Resident})
			}
		}
	}
	slices.Sort(sizes)
	count := float64(maxFillers * len(c.hosts))
	if len(sizes) > 0 {
		largest := slices.MaxFunc(c.hosts, func(a, b *host) int { return cmp.Compare(a.Memory, b.Memory) })
		size := min(sizes[len(sizes)/2], largest.Memory/maxFillers)
		count = min(count, math.Ceil(float64(s.MoreMemory/max(1, size))))
	}
	for k := 0; s.MoreMemory > 0 && k < int(count); k++ {
		id := planner.VMID(fmt.Sprintf("growth %d of %d", k, c.changes))
		need := planner.Need{VM: id, Name: fmt.Sprint("growth-", k+1), Memory: s.MoreMemory / planner.MiB(count), Profile: idle}
		report.VMs = append(report.VMs, VM{Need: need})
	}
	return newHost(report, c.speed, c.now)
}

// withCPUGrowth returns the host with VMs that need a share more CPU.
func (h *host) withCPUGrowth(c *Cluster, share float64, models modelsOf) *host {
	if share == 0 {
		return h
	}
	report := *h.HostReport
	report.Demand, report.VMs = c.scaleCPU(*h.Demand.Demand(), 1+share), make([]VM, 0, len(h.VMs))
	for i := range h.VMs {
		report.VMs = append(report.VMs, c.growVM(&h.VMs[i], 1+share, models)...)
	}
	return newHost(&report, c.speed, c.now)
}

// growVM returns a VM with a multiple of its CPU demand. What its virtual CPUs cannot serve goes to copies of it,
// which are bound to hosts as it is, and have no memory or traffic.
func (c *Cluster) growVM(vm *VM, factor float64, models modelsOf) []VM {
	vms := []VM{*vm}
	if vm.Need.Profile == nil {
		return vms
	}
	demand := *vm.Need.Profile.Demand()
	own := factor
	if peak := peakOf(&demand[units.CPU]); peak > 0 {
		own = min(factor, max(1, float64(vm.Need.VCPUs)/peak))
	}
	vms[0].Need.Profile = c.scaleCPU(demand, own)
	copies := min(maxCopies, math.Ceil(factor/own)-1)
	for k := range int(copies) {
		more := *vm
		more.Resident, more.HA = 0, nil
		need := &more.Need
		need.VM = planner.VMID(fmt.Sprintf("%s growth %d of %d", need.VM, k, c.changes))
		need.Name = fmt.Sprintf("%s-growth-%d", need.Name, k+1)
		need.Memory, need.Occupied = 0, 0
		need.RuleLists().DropMandatory()
		need.Profile = c.scaleCPU(risk.Demand{units.CPU: demand[units.CPU]}, (factor-own)/copies)
		models.vms[need.VM] = cmp.Or(models.vms[vm.Need.VM], vm)
		vms = append(vms, more)
	}
	return vms
}

func (c *Cluster) scaleCPU(d risk.Demand, factor float64) *planner.Profile {
	d[units.CPU] = scaleSeries(d[units.CPU], factor, maxAmount)
	return planner.NewProfile(c.now, d)
}

// shedExcess returns a host without the busiest VMs that may leave, until it has the cores for the rest.
func (c *Cluster) shedExcess(h *host) (rest *host, shed []*unit) {
	all := slices.DeleteFunc(c.listLostUnits(h), (*unit).isTied)
	slices.SortStableFunc(all, func(a, b *unit) int { return cmp.Compare(b.peaks[units.CPU], a.peaks[units.CPU]) })

	left := sumDemands(&risk.Demand{units.CPU: h.load.Demand[units.CPU]})
	var ids []planner.VMID
	for _, u := range all {
		if !exceedsLimit(&risk.Series{}, &left[units.CPU], h.load.Limits[units.CPU]) {
			break
		}
		shed = append(shed, u)
		ids = append(ids, Relocation{VMs: u.vms}.ListIDs()...)
		left.Add(&risk.Demand{units.CPU: u.demand[units.CPU]}, -1)
	}

	return c.settleHost(h, func(id planner.VMID) bool { return slices.Contains(ids, id) }), shed
}

func (h *host) lacksCores() bool {
	return h.peaks[units.CPU] > 1 && exceedsLimit(&risk.Series{}, &h.load.Demand[units.CPU], h.load.Limits[units.CPU])
}

// plannedLosses is of how many hosts, the largest and busiest, HasCapacity checks the failure.
const plannedLosses = 12

// HasCapacity reports whether all VMs have a host, also after the failure of any one unless the policy waives that.
// VMs that cannot fail over regardless of capacity only need their own host.
func (c Changed) HasCapacity() bool {
	if c.policy.WaivesFailover {
		return c.toleratesLosses(nil)
	}

	var cases []lossCase
	for _, l := range names.First(c.listHostLosses(), plannedLosses) {
		cases = append(cases, lossCase{lost: l.lost})
	}
	return c.toleratesLosses(cases)
}

// ToleratesEachFailure reports whether CheckLosses would find enough capacity for the failure of each host.
func (c Changed) ToleratesEachFailure() bool {
	c.Cluster = c.withoutExpected(isAnyHold).withArrivalsComplete()
	return c.toleratesLosses(c.listHostLosses())
}

func (c Changed) toleratesLosses(cases []lossCase) bool {
	if c.LacksPlaces() {
		return false
	}

	for _, p := range c.packEachLoss(cases, c.newAnswers(), (*packing).decideUnits) {
		if slices.ContainsFunc(p.units, p.isUnplaced) {
			return false
		}
	}
	return true
}

// CountOverloaded returns how many hosts lack cores for more than 1 % of the time.
func (c *Cluster) CountOverloaded() (count int) {
	for _, h := range c.hosts {
		if h.lacksCores() {
			count++
		}
	}
	return count
}

// SumCapacity returns what all hosts have, and what is taken: the allocated memory, and the cores that suffice for
// 99 % of the time. After AtMeasuredUse, the hosts have as much memory as may be allocated.
func (c *Cluster) SumCapacity() (has, needs planner.Capacity) {
	sum := sumHosts(c.hosts)
	has.CPU, needs.CPU = planner.Cores(sum.has[units.CPU]), planner.Cores(sum.needs[units.CPU])

	for _, h := range c.hosts {
		allocated := h.Memory - h.memory.Unallocated
		needs.Memory += allocated
		has.Memory += allocated + c.findFree(h)
	}
	return has, needs
}

// Size returns what the host has for VMs.
func (s *HostReport) Size() planner.Capacity {
	return planner.Capacity{CPU: planner.Cores(s.Limits[units.CPU]), Memory: s.Memory}
}
