package peers

import (
	"maps"
	"slices"
	"sync"
	"time"

	"headroom/planner"
	"headroom/planner/negotiate"
)

const (
	// probeLifetime is how long after its probe a VM may get a lease.
	probeLifetime = time.Minute
	// leaseLifetime is how long after its lease a VM's models are still accepted.
	leaseLifetime = time.Hour
	maxNeeds      = 1024
	// Of one host, so that it leaves room for the others. A host gets at most maxArrivals leases in
	// an hour, and some may be older because their VMs still come.
	maxHostProbes = 64
	maxHostLeases = 2 * maxArrivals
)

// probedNeeds keeps what VMs of other hosts need, from the probe over the lease to the
// VM's arrival.
type probedNeeds struct {
	mu      sync.Mutex
	probes  map[needKey]probedNeed // guarded by mu
	leases  map[needKey]probedNeed // a later probe does not change them; guarded by mu
	refused []planner.UnmetNeed    // only for lack of memory; guarded by mu
}

// needKey tells needs apart. The host is part of it, so that a probe of another host
// changes nothing of a lease, and so that a VM that has come and gone may return at
// once.
type needKey struct {
	vm   planner.VMID
	from planner.HostID
}

type probedNeed struct {
	need planner.Need
	at   time.Time // of the probe, or of the last use of the lease
}

func newProbedNeeds() probedNeeds {
	return probedNeeds{probes: map[needKey]probedNeed{}, leases: map[needKey]probedNeed{}}
}

// addNeed adds a need to one of the maps, after it has removed those that are too old, unless there
// are maxOfHost of its host.
func addNeed(all map[needKey]probedNeed, need planner.Need, now time.Time, lifetime time.Duration, maxOfHost int) {
	maps.DeleteFunc(all, func(_ needKey, p probedNeed) bool { return now.Sub(p.at) > lifetime })
	ofHost := 0
	for key := range all {
		if key.from == need.From {
			ofHost++
		}
	}
	key := needKey{need.VM, need.From}
	if _, exists := all[key]; exists || len(all) < maxNeeds && ofHost < maxOfHost {
		all[key] = probedNeed{need: need, at: now}
	}
}

// addProbe keeps the need of a probe.
func (n *probedNeeds) addProbe(need planner.Need, now time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.probes, needKey{need.VM, need.From})
	n.dropOldestProbe(need.From)
	addNeed(n.probes, need, now, probeLifetime, maxHostProbes)
}

// dropOldestProbe frees a place if a host has used all of its own. A fast relief or drain probes that many VMs.
func (n *probedNeeds) dropOldestProbe(from planner.HostID) {
	keys := slices.DeleteFunc(slices.Collect(maps.Keys(n.probes)), func(key needKey) bool { return key.from != from })
	if len(keys) >= maxHostProbes {
		delete(n.probes, slices.MinFunc(keys, func(a, b needKey) int { return n.probes[a].at.Compare(n.probes[b].at) }))
	}
}

// noteAnswer notes how a probe was answered.
func (n *probedNeeds) noteAnswer(need planner.Need, o planner.Offer, now time.Time, p planner.Policy) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.refused = planner.NoteUnmetNeed(n.refused, now, need, o, p)
}

// unmet returns the needs that were lately refused only for lack of memory.
func (n *probedNeeds) unmet(now time.Time, p planner.Policy) []planner.UnmetNeed {
	n.mu.Lock()
	defer n.mu.Unlock()
	return planner.FreshUnmetNeeds(n.refused, now, p)
}

// findProbe returns the need of a recent probe.
func (n *probedNeeds) findProbe(vm planner.VMID, from planner.HostID, now time.Time) (planner.Need, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	p, ok := n.probes[needKey{vm, from}]
	return p.need, ok && now.Sub(p.at) <= probeLifetime
}

// addLease notes that a lease was granted for a need.
func (n *probedNeeds) addLease(need planner.Need, now time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	addNeed(n.leases, need, now, leaseLifetime, maxHostLeases)
}

// hasLease reports whether a host got a lease for a VM lately.
func (n *probedNeeds) hasLease(vm planner.VMID, from planner.HostID, now time.Time) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	p, ok := n.leases[needKey{vm, from}]
	return ok && now.Sub(p.at) <= leaseLifetime
}

// ofArrival returns the need behind a lease, if it is known.
func (n *probedNeeds) ofArrival(vm planner.VMID, from planner.HostID, now time.Time) (planner.Need, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.useLease(needKey{vm, from}, now)
}

// useLease returns the need behind a lease, and keeps it for as long as it is asked for.
func (n *probedNeeds) useLease(key needKey, now time.Time) (planner.Need, bool) {
	p, ok := n.leases[key]
	if ok {
		p.at = now
		n.leases[key] = p
	}
	return p.need, ok
}

// ofLease returns the need behind a lease. After a restart only the lease's own numbers
// are left, and the demand counts as constant.
func (n *probedNeeds) ofLease(l negotiate.Lease, now time.Time) planner.Need {
	n.mu.Lock()
	defer n.mu.Unlock()
	if need, ok := n.useLease(needKey{l.VM, l.Source}, now); ok {
		return need
	}
	return planner.Need{
		VM: l.VM, From: l.Source, Memory: planner.MiB(l.Need.MemoryMiB),
		CPU: planner.ConstantDemand(l.Need.Cores),
	}
}
