package packing

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"headroom/internal/names"
	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/risk"
)

// This file has the one answer to "does this host take these VMs?". The drain, its dry run, the loss of a host
// and a new VM all ask it. They differ only in the load that they allow: see unit.fill.

// What keeps a VM from a host, besides the resources.
const (
	lacksHosts = "hosts"
	lacksRules = "rules"
)

// checkHost returns what a host lacks for a unit: a resource, lacksSpace, lacksRules or lacksHosts; empty: nothing.
// The cheap checks come first.
func (p *packing) checkHost(u *unit, h *host) (lacks string) {
	switch {
	case h.Closed != "":
		return lacksHosts
	case !h.hasMemoryFor(u.needs...), u.takesPlace(h, p.now):
		return units.Memory.String()
	case p.whyForbidden(u, h) != "":
		return lacksRules
	case p.whyNoSpace(h, u.needs...) != "":
		return lacksSpace
	}
	if b, isFull := p.findOverload(u, h); isFull {
		return b.Resource.String()
	}
	return ""
}

// explainHost says why checkHost refuses a host. A rule is named first, as no room would help against it.
func (p *packing) explainHost(u *unit, h *host) string {
	if why := p.whyForbidden(u, h); why != "" {
		return why
	}
	if !h.hasMemoryFor(u.needs...) {
		return h.describeMemory(
			&planner.Need{Memory: u.sumMemory(), Requirements: planner.Requirements{HugePageKiB: u.needs[0].HugePageKiB}, Overcommit: u.needs[0].Overcommit},
		)
	}
	if u.takesPlace(h, p.now) {
		return u.describeTakenPlace(h, p.now)
	}
	if why := p.whyNoSpace(h, u.needs...); why != "" {
		return why
	}
	b, _ := p.findOverload(u, h)
	r := b.Resource.String()
	if b.Name() != "" {
		r += " (" + CutText(b.Name(), maxText) + ")"
	}
	if u.fill == 0 {
		return fmt.Sprintf("would be short of %s for more than %s of the time", r, units.FormatPercent(shortShare))
	}
	return fmt.Sprintf("would have a %s load of %s; the limit is %s",
		r, units.FormatPercent(loadWith(&h.withSummedLoad().load, &u.onHost(h).demand, &b)), units.FormatPercent(u.fill))
}

// explainChange says why a unit goes to another host than in an earlier plan; empty: it does not.
func (p *packing) explainChange(u *unit, to *HostReport) string {
	if u.planned == "" || u.planned == to.ID {
		return ""
	}
	hosts := slices.Concat(p.hosts, p.closed)
	i := slices.IndexFunc(hosts, func(h *host) bool { return h.ID == u.planned })
	switch {
	case i < 0:
		return "the planned destination is unreachable"
	case p.checkHost(u, hosts[i]) == "":
		return hosts[i].Name + ": the other VMs fit only without it"
	}
	return p.listRefusals(u, hosts[i:i+1])
}

// whyForbidden says which hard rule keeps a unit from a host; empty: none does.
func (p *packing) whyForbidden(u *unit, h *host) string {
	for i, n := range u.needs {
		why := h.whyUnfit(n, &p.policy)
		if why == "" && !u.mayShare {
			why = p.findRival(u, n, h)
		}
		if why == "" {
			why = p.answers.whyRefused(u.newQuestion(u.vms[i], h.ID))
		}
		if why != "" && len(u.needs) > 1 {
			return "for " + n.Name + ", " + why
		}
		if why != "" {
			return why
		}
	}
	if u.companion != nil && !slices.ContainsFunc(h.residents, u.staysWith) {
		return "must stay with " + u.companion.Name
	}
	if u.needsReplica {
		return u.whyNoReplica(h)
	}
	if u.isOptional {
		return cmp.Or(u.describeBackupLoss(h), u.whyHarmful(h), p.findOffConflict(u, h))
	}
	if u.keepsBackup {
		return u.describeBackupLoss(h)
	}
	return ""
}

// findAntiAffineVM says which VM's anti-affinity keeps another from a host, or from its zone; empty: none does.
// from may be nil.
func (p *packing) findAntiAffineVM(n *planner.Need, from, h *host) string {
	if why := h.findAntiAffineVM(n); why != "" {
		return why
	}
	rule := planner.NewZoneRule(n.VM, n.AntiAffinity)
	if !rule.Applies(from.findZone(), h.Zone) {
		return ""
	}
	for _, mate := range slices.Concat(p.hosts, p.closed) {
		for _, other := range mate.residents {
			if strings.EqualFold(mate.Zone, h.Zone) && !isSameVM(n, other) && rule.Excludes(other.VM, other.AntiAffinity) {
				return planner.RefuseZone(other.Name, mate.Name).Text
			}
		}
	}
	return ""
}

// findZone returns none for nil, which is the host of a new VM.
func (h *host) findZone() string {
	if h == nil {
		return ""
	}
	return h.Zone
}

// isSameVM says whether a resident of a host is the VM of a need, or the slot that is held for it.
func isSameVM(n, resident *planner.Need) bool {
	if resident.VM != "" {
		return resident.VM == n.VM
	}
	return n.Name != "" && strings.EqualFold(resident.Name, n.Name)
}

// plannedSlack is by how much more a host may be filled to which an earlier plan has sent the VM. Without
// it a plan would change whenever demand wavers around the limit.
const plannedSlack = 0.05

// findOverload returns a limit that a host would exceed with a unit. Traffic never blocks an operator's drain: it
// only counts in the cost of a host.
func (p *packing) findOverload(u *unit, h *host) (none risk.Bound, isFull bool) {
	if u.from == nil { // a new VM starts on the best host, even if that is short of something
		return none, false
	}
	u = u.onHost(h)
	if u.fill == 0 {
		return p.findWeeklyOverload(u, h)
	}
	h = h.withSummedLoad().withIsolatedCores(u.needs)
	most := u.fill
	if h.ID == u.planned {
		most += plannedSlack
	}
	for b := range h.load.Bounds() {
		b = b.Proven()
		mayRefuse := b.Resource == units.CPU || b.Resource.IsTraffic() && u.isOptional
		if mayRefuse && soonLoad(&u.demand, &b) > 0 && loadWith(&h.load, &u.demand, &b) > most {
			return b, !p.hasAmpleCapacity(u, h)
		}
	}
	return none, false
}

// findWeeklyOverload is findShortage for a unit. It reads only the weeks whose peaks leave a doubt.
func (p *packing) findWeeklyOverload(u *unit, h *host) (none risk.Bound, isFull bool) {
	for b := range h.withIsolatedCores(u.needs).load.Bounds() {
		switch b = b.Proven(); {
		case h.fitsAtPeak(u, &b):
		case b.Resource == units.CPU:
			isFull = p.exceedsCPU(u, h, b.Limit)
		default:
			isFull = exceedsBound(&h.withSummedLoad().load, &u.demand, &b)
		}
		if isFull {
			return b, true
		}
	}
	return none, false
}

// hasAmpleCapacity says whether a host would have no risk even if it peaked together with a unit. That spares most
// looks at the whole week.
func (p *packing) hasAmpleCapacity(u *unit, h *host) bool {
	safe := min(h.load.SafeShare(&u.demand), p.policy.High)
	for b := range h.load.Bounds() {
		if h.peak+u.peaks[b.Resource]/b.Limit > safe {
			return false
		}
	}
	return true
}

// soonDemand is the higher of the present demand and the near forecast.
func soonDemand(d *risk.Demand, r units.Resource) float64 {
	return soonLoad(d, &risk.Bound{Resource: r})
}

// soonLoad is the part of soonDemand that counts against a bound.
func soonLoad(d *risk.Demand, b *risk.Bound) float64 {
	return max(b.LoadAt(d, risk.Present), b.LoadAt(d, risk.Near))
}

// loadWith is the share of a limit that a host would soon use with more demand.
func loadWith(h *risk.Host, more *risk.Demand, b *risk.Bound) float64 {
	return (soonLoad(&h.Demand, b) + soonLoad(more, b)) / b.Limit
}

// obstacle is why no host takes a unit.
type obstacle struct {
	// lacks is what stood in the way at the host that came nearest: see checkHost.
	lacks, text string
	// isBound says that no amount of room would help.
	isBound bool
}

// namedRefusals is of how many hosts an obstacle gives the reason.
const namedRefusals = 3

// countPassedChecks says how far through checkHost a host has come that lacks something.
func countPassedChecks(lacks string) int {
	early := []string{lacksHosts, units.Memory.String(), lacksRules}
	if i := slices.Index(early, lacks); i >= 0 {
		return i
	}
	return len(early)
}

// findObstacle says why a unit has no host, with all others in their places.
func (p *packing) findObstacle(u *unit) obstacle {
	if u.stays != "" {
		return obstacle{lacksRules, u.stays, true}
	}
	out := obstacle{lacks: lacksHosts, isBound: len(p.hosts) > 0}
	var allowed, forbidden []*host
	for _, h := range p.hosts {
		if lacks := p.checkHost(u, h); lacks != "" && countPassedChecks(lacks) > countPassedChecks(out.lacks) {
			out.lacks = lacks
		}
		if len(allowed) < namedRefusals && p.whyForbidden(u, h) != "" {
			forbidden = append(forbidden, h)
		} else {
			allowed, out.isBound = append(allowed, h), false
		}
	}
	if out.isBound {
		out.lacks = lacksRules
	}
	out.text = p.listRefusals(u, slices.Concat(allowed, forbidden, p.closed))
	return out
}

func (p *packing) listRefusals(u *unit, hosts []*host) string {
	if len(hosts) == 0 {
		return "there is no other host"
	}
	var parts []string
	for _, h := range names.First(hosts, namedRefusals) {
		why := p.explainHost(u, h)
		if p.changed[h.HostReport] != nil && p.whyForbidden(u, h) == "" {
			why += " with the other VMs that go there"
		}
		if p.fitsWithConsent(u, h) {
			why += " (it fits with --overcommit)"
		}
		parts = append(parts, h.Name+": "+why)
	}
	others := hosts[len(parts):]
	if slices.ContainsFunc(others, func(h *host) bool { return h.Closed == "" && p.answers.isUnasked(u, h) }) {
		parts = append(parts, fmt.Sprintf("not all of the other %d were asked", len(others)))
	} else if len(others) == 1 {
		parts = append(parts, others[0].Name+" refuses too")
	} else if more := len(others); more > 0 {
		parts = append(parts, fmt.Sprintf("the other %d refuse too", more))
	}
	return strings.Join(parts, "; ")
}
