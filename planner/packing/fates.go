package packing

import (
	"cmp"
	"maps"
	"slices"

	"headroom/internal/guestspec"
	"headroom/internal/ha"
	"headroom/internal/names"
	"headroom/planner"
)

// This file has the one answer to "what becomes of each guest of this host?", before its failure and after it.
// HA's guests go where HA sends them. The others are packed into what is left.

// FateKind says who would start a guest again.
type FateKind int

// The kinds of Fate.
const (
	Stranded FateKind = iota
	RestartedByHA
	AwaitsOperator
)

// Fate is what becomes of a running guest when its host fails.
type Fate struct {
	VM   *VM
	Kind FateKind
	// To is where it would start. It is nil if the guest is stranded, or HA's choice is not known. Why then says why.
	To  *HostReport
	Why string
	// Replica has the data with which it would start; nil: it loses none.
	Replica *guestspec.Replica
}

// NeedsConsent reports whether a start elsewhere has a cost that an operator must accept.
func (vm *VM) NeedsConsent() bool { return vm.IsHeldForTerraform || len(vm.Replicas) > 0 }

// FindNode returns how the host's manager names it.
func (s *HostReport) FindNode() string {
	if s.HA != nil {
		return s.HA.Node
	}

	return cmp.Or(s.Node, s.Name)
}

func (vm *VM) findReplica(on *HostReport) *guestspec.Replica {
	for i := range vm.Replicas {
		if names.SameHost(vm.Replicas[i].Node, on.FindNode()) {
			return &vm.Replicas[i]
		}
	}

	return nil
}

// PredictFates returns those of all hosts if each failed now, with high priority first.
// The hosts must have told their profiles.
func (c *Cluster) PredictFates() map[planner.HostID][]Fate {
	settled := c.withoutExpected(isAnyHold).withArrivalsComplete()
	managers, a := c.listHAClusters(), c.newAnswers()
	fates := map[planner.HostID][]Fate{}

	for _, h := range settled.hosts {
		restarts := settled.predictRestarts(h, managers)
		survivors := settled.withHosts(settled.receiveBooting(h, indexDestinations(restarts)))
		fates[h.ID] = sortFates(append(restarts, survivors.packForOperator(settled.listUnmanagedUnits(h), a)...))
	}

	return fates
}

// findNode returns the host with a name in the manager of another; nil: it has not reported.
func (c *Cluster) findNode(name string, peer *host) *host {
	for _, h := range c.hosts {
		if h.Platform == peer.Platform && names.SameHost(h.FindNode(), name) {
			return h
		}
	}

	return nil
}

// receiveBooting returns the other hosts after some guests of a lost one have started there, at their full size.
func (c *Cluster) receiveBooting(lost *host, to map[planner.VMID]planner.HostID) (others []*host) {
	report, booting := *lost.HostReport, *lost
	report.OffGuests, report.VMs = nil, slices.Clone(report.VMs)
	booting.HostReport = &report

	for i := range report.VMs {
		report.VMs[i].Need.Occupied = 0
	}

	for _, h := range c.hosts {
		if h != lost {
			others = append(others, c.receiveVMs(h, []*host{&booting}, to))
		}
	}

	return others
}

func indexDestinations(fates []Fate) map[planner.VMID]planner.HostID {
	to := map[planner.VMID]planner.HostID{}

	for _, f := range fates {
		if f.To != nil {
			to[f.VM.Need.VM] = f.To.ID
		}
	}

	return to
}

// listUnmanagedUnits returns the guests of a lost host that are not under HA.
func (c *Cluster) listUnmanagedUnits(lost *host) []*unit {
	report, unmanaged := *lost.HostReport, *lost
	report.VMs = slices.DeleteFunc(slices.Clone(report.VMs), func(vm VM) bool { return vm.HA != nil })
	unmanaged.HostReport = &report

	return c.listLostUnits(&unmanaged)
}

func sortFates(fates []Fate) []Fate {
	slices.SortFunc(fates, func(a, b Fate) int {
		return cmp.Or(b.VM.Need.Priority.Compare(a.VM.Need.Priority), names.Compare(a.VM.Need.Name, b.VM.Need.Name))
	})

	return fates
}

// predictRestarts returns the fates of the guests under HA.
func (c *Cluster) predictRestarts(lost *host, managers []ha.Cluster) (fates []Fate) {
	restarts := map[planner.VMID]ha.Restart{}

	for _, manager := range managers {
		if slices.ContainsFunc(manager, func(n *ha.Node) bool { return n.Host == lost.Name }) {
			for _, r := range manager.PredictRestarts(lost.FindNode()) {
				restarts[planner.VMID(r.Guest.VM)] = r
			}
		}
	}

	for i := range lost.VMs {
		if vm := &lost.VMs[i]; vm.HA != nil {
			fates = append(fates, c.judgeRestart(vm, lost, restarts[vm.Need.VM]))
		}
	}

	return fates
}

// judgeRestart says whether a guest starts where HA sends it. HA uses a replica however old that is.
func (c *Cluster) judgeRestart(vm *VM, lost *host, r ha.Restart) Fate {
	hasOnlyOldReplicas := len(vm.Replicas) > 0 &&
		!slices.ContainsFunc(vm.Replicas, func(r guestspec.Replica) bool { return r.IsRecent })

	switch {
	case len(r.Choices) == 0:
		return Fate{VM: vm, Why: "its HA rules leave no node"}
	case vm.Stays != "" && !hasOnlyOldReplicas:
		return Fate{VM: vm, Why: vm.Stays}
	case r.Node == "":
		return Fate{VM: vm, Kind: RestartedByHA, Why: "HA's choice is not known: " + r.WhyUnknown}
	}

	chosen := c.findNode(r.Node, lost)
	if chosen == nil {
		return Fate{VM: vm, Kind: RestartedByHA, Why: "HA sends it to " + r.Node + ", on which no agent has reported"}
	}

	replica := vm.findReplica(chosen.HostReport)
	isOnlyOld := replica != nil && !replica.IsRecent
	refused := "HA sends it to " + chosen.Name + ", where it cannot start: "

	switch {
	case len(vm.Replicas) > 0 && replica == nil: // HA cannot relocate a guest without its disks
		return Fate{VM: vm, Why: refused + cmp.Or(r.Refusal.Text, "it has no replica there")}
	case r.Refusal.Text == "" || isOnlyOld:
		return Fate{VM: vm, Kind: RestartedByHA, To: chosen.HostReport, Replica: replica}
	case len(r.Others) == 0 || len(r.Others) < len(r.Choices)-1:
		return Fate{VM: vm, Why: refused + r.Refusal.Text}
	}

	return Fate{
		VM:   vm,
		Kind: RestartedByHA,
		Why:  refused + r.Refusal.Text + "; HA then tries " + names.ListFew(r.Others),
	}
}

// packForOperator packs the guests that nothing restarts. If not all fit, those with a higher priority choose first,
// of equal ones those that need no consent, and then those whose turn is earlier.
func (c *Cluster) packForOperator(units []*unit, a *answers) (fates []Fate) {
	begin := func() *packing { return c.beginPacking(a, func(*host) bool { return false }) }
	empty, tiers := begin(), map[int][]*unit{}

	for _, u := range units {
		tier := u.findTier()
		tiers[tier] = append(tiers[tier], u)
		u.needsReplica, u.companion, u.turn = true, empty.findCompanion(u), turnOwn
	}

	packings := a.settlePackings(1, func(int) *packing { return begin().packLostUnits(units) })

	if len(tiers) > 1 && packings[0].countUnplaced() > 0 {
		packings = nil

		for _, tier := range slices.Sorted(maps.Keys(tiers)) {
			packed := a.settlePackings(1, func(int) *packing { return empty.packLostUnits(tiers[tier]) })[0]
			packings, empty = append(packings, packed), packed.cloneEmpty()
		}
	}

	for _, p := range packings {
		for _, u := range p.units {
			fates = append(fates, p.listFates(u)...)
		}
	}

	return fates
}

// findTier is lower for a unit that chooses earlier.
func (u *unit) findTier() int {
	var normal planner.Priority

	tier := 4 * cmp.Compare(normal.Compare(findPriority(u.vms)), 0)
	if slices.ContainsFunc(u.vms, (*VM).NeedsConsent) {
		tier += 2
	}

	if u.turn == turnAfter {
		tier++
	}

	return tier
}

func (p *packing) listFates(u *unit) (fates []Fate) {
	for _, vm := range u.vms {
		if to := p.to[u]; to != nil {
			fates = append(fates, Fate{VM: vm, Kind: AwaitsOperator, To: to, Replica: vm.findReplica(to)})
		} else {
			fates = append(fates, Fate{VM: vm, Why: p.findObstacle(u).text})
		}
	}

	return fates
}

// whyNoReplica says why a host lacks recent data of a unit's replicated guests; empty: it has them.
func (u *unit) whyNoReplica(h *host) string {
	for _, vm := range u.vms {
		if replica := vm.findReplica(h.HostReport); len(vm.Replicas) > 0 && (replica == nil || !replica.IsRecent) {
			return "has no recent replica of " + vm.Need.Name
		}
	}

	return ""
}
