package packing

import (
	"cmp"
	"slices"
	"time"

	"headroom/internal/rulekind"
	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/risk"
	"headroom/predict/longterm"
)

// Cluster is the hosts that have answered. Its methods do not change it.
type Cluster struct {
	hosts        []*host // sorted by name
	open, closed []*host // those that take VMs, in the order of compareHosts, and the others
	// isExpected has the VMs that are on their way to a host, or for which one holds room in a drain.
	isExpected  map[planner.VMID]bool
	policy      planner.Policy
	now         time.Time
	speed       float64       // of the cores in which all CPU demand is counted
	payback     time.Duration // the mean of the hosts that have VMs
	compare     Comparer
	checkStarts StartCheck
	haNodes     map[string]planner.HostID // of all that have answered, by their names in HA
	space       SpaceLookup
	basis       memoryBasis
	expected    longterm.Expected // of the hosts that it was made with
	// hasUnneededMemory is false if all guests need their full size.
	hasUnneededMemory bool
	changes           int // counts the scenarios that were applied, so that what each adds has its own IDs
}

// NewCluster returns the cluster of some sheets. CPU is counted in cores of the given speed, as
// planner.Host.CoreSpeed.
func NewCluster(reports []*HostReport, coreSpeed float64, p planner.Policy, now time.Time) *Cluster {
	var hosts []*host
	for _, s := range dropStandbys(reports) {
		hosts = append(hosts, newHost(s, coreSpeed, now))
	}
	slices.SortFunc(hosts, compareNames)
	c := &Cluster{policy: p, now: now, speed: coreSpeed, payback: averagePayback(reports), haNodes: indexHANodes(reports)}
	c.setHosts(hosts)
	c.expected = c.expectCPU()
	return c
}

// averagePayback returns one period for all hosts, because only then can their risks be compared.
func averagePayback(reports []*HostReport) time.Duration {
	var sum, count time.Duration
	for _, s := range reports {
		if len(s.VMs) > 0 {
			sum += min(risk.MaxPayback, max(0, s.Payback))
			count++
		}
	}
	return sum / max(1, count)
}

func (c *Cluster) setHosts(hosts []*host) {
	c.hosts, c.open, c.closed, c.isExpected = hosts, nil, nil, map[planner.VMID]bool{}
	for _, h := range hosts {
		c.hasUnneededMemory = c.hasUnneededMemory || h.hasUnneededMemory()
		if h.Closed == "" {
			c.open = append(c.open, h)
		} else {
			c.closed = append(c.closed, h)
		}
		for i := range h.VMs {
			if h.VMs[i].Arrives {
				c.isExpected[h.VMs[i].Need.VM] = true
			}
		}
		for i := range h.Expected {
			c.isExpected[h.Expected[i].Need.VM] = true
		}
	}
	slices.SortStableFunc(c.open, compareHosts)
}

func compareNames(a, b *host) int {
	return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
}

// compareHosts puts the lowest peak first, and hosts that are to be drained last.
func compareHosts(a, b *host) int {
	return cmp.Or(compareTrueFirst(a.Absence == nil, b.Absence == nil), cmp.Compare(a.peak, b.peak))
}

// findHost returns nil if the host has not answered.
func (c *Cluster) findHost(id planner.HostID) *host {
	if i := slices.IndexFunc(c.hosts, func(h *host) bool { return h.ID == id }); i >= 0 {
		return c.hosts[i]
	}
	return nil
}

// host is a Sheet, with the VMs that a question has put there. It never changes.
type host struct {
	*HostReport
	rules     *planner.Host // has what the planner's hard rules look at, but for the other VMs' rules
	scale     float64       // the cluster's cores for one of its own
	load      risk.Host
	peak      float64              // peakShare of load
	peaks     risk.Limits          // the same for each resource
	deferred  *deferredLoad        // nil: load is complete
	hash      uint64               // of its ID
	memory    planner.MemoryLedger // of the ordinary pages
	hugePages map[int]planner.MiB  // free, by their size; the entry for 0 does not count
	kept      planner.MiB          // for its guests that are off, within a week
	growth    *longterm.Growth     // without the VMs in added; nil: no guest that is off has a place
	residents []*planner.Need      // its VMs, its slots, and the VMs that it expects
	added     []*planner.Need      // those of residents that the question has put there
	ruled     []*planner.Need      // those of residents that have rules about other VMs
	older     *longterm.OlderWeeks // nil unless a drain or a placement has put VMs there
	weights   risk.Reweighing      // for the times of its reservations
}

func newHost(s *HostReport, coreSpeed float64, now time.Time) *host {
	h := &host{HostReport: s, memory: s.readLedger(), hugePages: s.FreeMemory}
	h.rules = &planner.Host{ID: s.ID, Name: s.Name, Zone: s.Zone, CoreSpeed: s.CoreSpeed, CPUs: s.CPUs,
		Capacity: planner.Capacity{CPU: planner.Cores(s.Limits[units.CPU]), Memory: s.Memory},
		Platform: s.Platform, MachineTypes: s.MachineTypes, Pools: s.Pools, Networks: s.Networks, NUMANodes: s.NUMANodes}
	h.scale = h.rules.CoresPerCore(coreSpeed)
	h.load = s.newLoad(h.demandOf(s.Demand))
	h.load.Limits[units.CPU] *= h.scale
	h.hash = hashID(s.ID)
	h.updatePeaks()
	for i := range s.VMs {
		n := &s.VMs[i].Need
		h.residents = append(h.residents, n)
		if len(n.Placement.Bindings) > 0 {
			h.rules.VMs = append(h.rules.VMs, planner.VM{ID: n.VM, Memory: n.Memory, Requirements: n.Requirements})
		}
	}
	for i := range s.Holds {
		if o := &s.Holds[i]; o.Kind == ForNewVM {
			h.residents = append(h.residents, &o.Need)
		} else if o.Cores > 0 {
			h.weights.WeighEvenly(stepsBetween(now, o.From, o.Until, risk.HistoryStep, risk.HistorySteps))
		}
	}
	for i := range s.Expected {
		h.residents = append(h.residents, &s.Expected[i].Need)
	}
	h.ruled = appendRuled(nil, h.residents)
	h.addPlaces(now)
	return h
}

func (h *host) updatePeaks() {
	h.peaks = listPeakShares(&h.load)
	h.peak = slices.Max(h.peaks[:])
}

func hasVMRules(n *planner.Need) bool { return n.RuleLists().Count() > 0 }

func appendRuled(ruled, needs []*planner.Need) []*planner.Need {
	for _, n := range needs {
		if hasVMRules(n) {
			ruled = append(ruled, n)
		}
	}
	return ruled
}

// listRelated returns the residents that may have a rule in common with some VMs.
func (h *host) listRelated(needs ...*planner.Need) []*planner.Need {
	if slices.ContainsFunc(needs, hasVMRules) {
		return h.residents
	}
	return h.ruled
}

// demandOf returns a profile of this host in the cluster's cores. The result may share its slices.
func (h *host) demandOf(p *planner.Profile) risk.Demand {
	d := fillWeek(*p.Demand())
	if h.scale != 1 {
		d[units.CPU] = scaleSeries(d[units.CPU], h.scale, maxAmount)
	}
	return d
}

// withIsolatedCores returns the host with the capacity of the free isolated CPUs to which more VMs are pinned.
func (h *host) withIsolatedCores(needs []*planner.Need) *host {
	if h.rules.IsolatedCoresFor(needs...) == 0 {
		return h
	}
	gained := h.rules.IsolatedCoresFor(slices.Concat(h.added, needs)...) - h.rules.IsolatedCoresFor(h.added...)
	out := *h
	out.load.Limits[units.CPU] += float64(gained) * h.scale
	return &out
}

// withVMs returns the host with more VMs, which have a demand together.
func (h *host) withVMs(d *risk.Demand, needs ...*planner.Need) *host {
	out := new(h.withResidents(needs))
	out.load = out.load.With(d)
	out.updatePeaks()
	return out
}

// whyUnfit says which hard rule keeps a VM from this host, whichever other VMs run there; empty: none does.
func (h *host) whyUnfit(n *planner.Need, p *planner.Policy) string {
	if h.Closed != "" {
		return h.Closed
	}
	if refusals := h.rules.Refusals(n, *p); len(refusals) > 0 {
		return refusals[0].Text
	}
	return ""
}

// findAntiAffineVM says which VM here must not share a host with another one; empty: none.
func (h *host) findAntiAffineVM(n *planner.Need) string {
	for _, other := range h.listRelated(n) {
		if n.Excludes(other) && !isSameVM(n, other) && !takeTurns(n, other) {
			return "must not share a host with " + other.Name
		}
	}
	return ""
}

// findCompanion returns the name of a VM here with which another one must stay; empty: there is none.
func (h *host) findCompanion(n *planner.Need) string {
	for _, other := range h.listRelated(n) {
		if n.StaysWith(other) {
			return other.Name
		}
	}
	return ""
}

// addedRisk returns by how much more demand raises the risk of the host.
func (h *host) addedRisk(d *risk.Demand) float64 { return h.load.AddedReweighed(d, h.weights) }

// weighArrival is addedRisk as the planners weigh a destination. With another weighing they would move the VM again.
func (c *Cluster) weighArrival(h *host, d *risk.Demand) float64 {
	load := h.load
	load.Payback = c.payback
	return load.AddedReweighed(d, h.weights)
}

// option is a host that was weighed for a VM.
type option struct {
	*host
	risk        float64 // that the VM adds
	cost        float64 // the risk, with the price of a crowded host, preferences and partners
	preferences int     // fulfilled, less those broken
	partners    int     // the VMs there with which it has much traffic
	lacksCPUs   bool
	breaksRule  bool // which a forced drain suspends
	losesBackup bool
	// older is with the VMs, and so is isOverloaded, which says that the last week does not fit.
	older        longterm.OlderPeaks
	isOverloaded bool
	drawback     string // see packing.findDrawback
}

// addCosts returns what it costs to put VMs of some demand on a host, by the terms of the planner that do not
// concern the copy. added is the risk that they add there.
func (c *Cluster) addCosts(h *host, needs []*planner.Need, added float64, demand *risk.Demand) option {
	o := option{host: h, risk: added}
	use := planner.Capacity{CPU: planner.Cores(demand.At(units.CPU, risk.Present))}
	for _, n := range needs {
		o.preferences += n.PreferenceForHost(h.rules)
		o.lacksCPUs = o.lacksCPUs || h.CPUs > 0 && n.VCPUs > h.CPUs && n.Method != planner.MethodRestart
		for _, other := range h.listRelated(n) {
			o.preferences += n.PreferenceFor(other)
			if n.IsBoundTo(other, rulekind.SaveTraffic) && !isSameVM(n, other) {
				o.partners++
			}
		}
		if n.HugePageKiB == 0 {
			use.Memory += n.Memory
		}
	}
	usable := planner.Capacity{CPU: planner.Cores(h.load.Limits[units.CPU]), Memory: h.Memory}
	used := planner.Capacity{CPU: planner.Cores(h.load.Demand.At(units.CPU, risk.Present)), Memory: h.Memory - h.findMostFree() + h.kept}
	crowding := c.policy.CrowdingPrice((h.peak+h.load.Share(risk.Present, demand))/2) + c.policy.PlacementPrice(usable, used, use)
	crowding += c.priceExcess(h, use.Memory)
	saved := planner.Cores(o.preferences)*c.policy.PreferenceCores + planner.Cores(o.partners)*c.policy.PartnerCores
	o.cost = o.risk + float64(crowding) - float64(saved)*risk.PresentSeconds
	return o
}

// compareOptions puts the better host first. One that is to be drained is the last choice but for a broken rule
// or a lost backup.
func compareOptions(a, b option) int {
	return cmp.Or(
		compareTrueFirst(b.breaksRule, a.breaksRule),
		compareTrueFirst(b.losesBackup, a.losesBackup),
		compareTrueFirst(a.Absence == nil, b.Absence == nil),
		compareTrueFirst(b.lacksCPUs, a.lacksCPUs),
		compareTrueFirst(a.drawback == "", b.drawback == ""),
		cmp.Compare(a.countOlderExcesses(), b.countOlderExcesses()),
		cmp.Compare(a.cost, b.cost), cmp.Compare(b.memory.Unallocated, a.memory.Unallocated))
}

// countOlderExcesses is highest for a host that is overloaded in the last week already.
func (o *option) countOlderExcesses() int {
	if o.older.High > 0 && o.isOverloaded {
		return longterm.MostExcesses
	}
	return o.older.CountExcesses()
}

// compareByLastWeek is compareOptions without the older weeks.
func compareByLastWeek(a, b option) int {
	a.older, b.older = longterm.OlderPeaks{}, longterm.OlderPeaks{}
	return compareOptions(a, b)
}
