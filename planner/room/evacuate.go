package room

import (
	"cmp"
	"slices"

	"headroom/planner"
	"headroom/planner/internal/risk"
)

const (
	// weighedForMove is how many hosts with room are weighed for a VM that has lost its own, and
	// triedForMove how many are looked at to find them. The emptiest come first.
	weighedForMove = 6
	triedForMove   = 64
)

// unit is VMs that need another host, and must stay together.
type unit struct {
	needs  []*planner.Need
	demand risk.Demand
	peaks  risk.Limits // of demand
	size   float64     // the larger of its shares of its host's memory and cores
	stays  string      // why it cannot run elsewhere
}

// listUnits returns the VMs of a host, the largest first, because small ones still find room later.
func (h *host) listUnits(together bool) (out []*unit) {
	for i := range h.VMs {
		vm := &h.VMs[i]
		if vm.Arrives || vm.Need.Profile == nil {
			continue
		}
		u := &unit{needs: []*planner.Need{&vm.Need}, demand: h.demandOf(vm.Need.Profile), stays: vm.Stays}
		u.size = max(float64(vm.Need.Memory/max(1, h.Memory)), peakOf(&u.demand[risk.CPU])/h.load.Limits[risk.CPU])
		out = slices.DeleteFunc(out, func(other *unit) bool {
			if !together || !slices.ContainsFunc(other.needs, vm.Need.StaysWith) {
				return false
			}
			u.needs, u.demand = append(u.needs, other.needs...), sumDemands(&u.demand, &other.demand)
			u.size, u.stays = u.size+other.size, cmp.Or(u.stays, other.stays)
			return true
		})
		out = append(out, u)
	}
	for _, u := range out {
		for r := range u.peaks {
			u.peaks[r] = peakOf(&u.demand[r])
		}
	}
	sortUnits(out)
	return out
}

func sortUnits(units []*unit) {
	slices.SortStableFunc(units, func(a, b *unit) int { return cmp.Compare(b.size, a.size) })
}

// evacuation is the hosts that remain, while VMs are put on them.
type evacuation struct {
	*Cluster
	hosts   []*host          // those that take VMs, the lowest peak first
	changed map[*Sheet]*host // those that got some
}

// listOpenHosts returns the hosts that take VMs, the lowest peak first.
func (c *Cluster) listOpenHosts() []*host {
	open := slices.DeleteFunc(slices.Clone(c.hosts), func(h *host) bool { return h.Closed != "" })
	slices.SortStableFunc(open, func(a, b *host) int { return cmp.Compare(a.peak, b.peak) })
	return open
}

func (c *Cluster) beginEvacuation(open []*host, isGone func(*host) bool) *evacuation {
	return &evacuation{Cluster: c, hosts: slices.DeleteFunc(slices.Clone(open), isGone), changed: map[*Sheet]*host{}}
}

// What keeps a VM from all hosts, besides the resources.
const (
	lacksHosts = "hosts"
	lacksRules = "rules"
)

// obstacle is why no host takes a VM. It names what stood in the way at the host that came nearest.
type obstacle struct{ lacks, text string }

// findOptions returns some hosts that take a unit, the best first. isFull says whether one has too
// much load for it, and of what.
func (e *evacuation) findOptions(u *unit, isFull func(*risk.Host, *risk.Demand) (risk.Resource, bool)) (options []option, why obstacle) {
	why, tried := obstacle{lacksHosts, "no other host takes VMs"}, 0
	safeShare := min(risk.Begins, e.policy.High)
	for _, h := range e.hosts {
		if !h.hasMemoryFor(u.needs...) {
			if why.lacks == lacksHosts {
				why = obstacle{risk.Memory.String(), "no host has enough free memory"}
			}
			continue
		}
		if rule := e.whyForbiddenFor(h, u); rule != "" {
			if tried == 0 && why.lacks != lacksRules {
				why = obstacle{lacksRules, "no host with free memory may run it; " + h.Name + ": " + rule}
			}
			continue
		}
		if h.staysBelow(safeShare, &u.peaks) { // spares two looks at the whole week
			options = append(options, e.addCosts(h, u.needs[0], 0, h.load.Share(risk.Present, &u.demand)))
		} else if r, full := isFull(&h.load, &u.demand); full {
			why = obstacle{r.String(), "each host that could run it would be short of " + r.String()}
		} else {
			options = append(options, e.weighHost(h, u.needs[0], &u.demand))
		}
		if tried++; tried == triedForMove || len(options) == weighedForMove {
			break
		}
	}
	slices.SortStableFunc(options, compareOptions)
	return options, why
}

// staysBelow says whether the host would stay below a share of its limits even if it peaked together with more demand.
func (h *host) staysBelow(share float64, peaks *risk.Limits) bool {
	for r, limit := range h.load.Limits {
		if limit > 0 && h.peak+peaks[r]/limit > share {
			return false
		}
	}
	return true
}

func (e *evacuation) whyForbiddenFor(h *host, u *unit) string {
	for _, n := range u.needs {
		if why := h.whyForbidden(n, &e.policy); why != "" {
			return why
		}
	}
	return ""
}

// placeUnit puts a unit on a host.
func (e *evacuation) placeUnit(u *unit, h *host) {
	after, i := h.withVMs(&u.demand, u.needs...), slices.Index(e.hosts, h)
	for ; i+1 < len(e.hosts) && e.hosts[i+1].peak < after.peak; i++ {
		e.hosts[i] = e.hosts[i+1]
	}
	e.hosts[i], e.changed[h.Sheet] = after, after
}
