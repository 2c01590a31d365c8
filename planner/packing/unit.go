package packing

import (
	"cmp"
	"slices"

	"headroom/internal/rulekind"
	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/risk"
	"headroom/predict/longterm"
)

// unit is VMs that need another host, and go there together.
type unit struct {
	vms    []*VM
	needs  []*planner.Need // those of vms
	from   *host           // nil: it is a new VM
	demand risk.Demand
	peaks  risk.Limits          // of demand
	older  *longterm.OlderWeeks // nil until it is needed
	size   float64              // the larger of its shares of its host's memory and cores
	stays  string               // why it cannot leave; empty: it can

	// fill is the share of a limit up to which it may fill a host now, as in a drain. With 0 the host must
	// have room for it during the whole week, as after a loss.
	fill float64
	// mayShare lets it run beside VMs that anti-affinity keeps apart from it, if it finds no other host.
	mayShare bool
	// boots means that its VMs start on the other host, and need not be able to migrate.
	boots bool
	// meetsOffGuests keeps it apart from the guests that are off as if they ran.
	meetsOffGuests bool
	// needsReplica keeps replicated VMs to the hosts that have their recent data.
	needsReplica bool
	// isOptional keeps it from the hosts on which something would get worse: see whyHarmful.
	isOptional bool
	// keepsBackup keeps it from the hosts on which its backups would end.
	keepsBackup bool
	// stay is when it needs the other host.
	stay period
	// tie restricts the hosts of a new VM.
	tie tie
	// companion is a VM on another host that it must stay with; nil: there is none.
	companion *planner.Need
	// planned is where an earlier plan has sent it. It goes there if it can, and else to its home.
	planned, home planner.HostID
	// settlesOn names the hosts that it prefers if it can stay there.
	settlesOn []string
	// turn is when it chooses. If the room is not enough for all, the earlier drain gets it.
	turn turn
}

// turn says whether a unit is of the question at hand, or of a drain that was ordered before or after.
type turn int

const (
	turnBefore turn = iota - 1
	turnOwn
	turnAfter
)

// newUnit returns the unit of one VM of the host, which must have a profile.
func (h *host) newUnit(vm *VM) *unit {
	u := &unit{vms: []*VM{vm}, needs: []*planner.Need{&vm.Need}, from: h, demand: h.demandOf(vm.Need.Profile), home: vm.Home}
	u.updatePeaksAndSize()
	return u
}

// updatePeaksAndSize works out peaks and size.
func (u *unit) updatePeaksAndSize() {
	for r := range u.peaks {
		u.peaks[r] = peakOf(&u.demand[r])
	}
	u.size = max(float64((u.sumMemory()+u.needs[0].UsualMemory)/max(1, u.from.Memory)), u.peaks[units.CPU]/u.from.load.Limits[units.CPU])
}

func (u *unit) sumMemory() (sum planner.MiB) {
	for _, n := range u.needs {
		sum += n.Memory
	}
	return sum
}

func (u *unit) staysWith(other *planner.Need) bool {
	return slices.ContainsFunc(u.needs, func(n *planner.Need) bool { return n.StaysWith(other) })
}

func (u *unit) hasAffinity() bool {
	return slices.ContainsFunc(u.needs, func(n *planner.Need) bool { return len(n.RuleLists().Select(rulekind.Require)) > 0 })
}

// joinByAffinity returns the units with those joined that must stay together. It changes none of them.
func joinByAffinity(units []*unit) (out []*unit) {
	if !slices.ContainsFunc(units, (*unit).hasAffinity) {
		return slices.Clone(units)
	}
	for _, u := range units {
		out = slices.DeleteFunc(out, func(other *unit) bool {
			if !slices.ContainsFunc(other.needs, u.staysWith) {
				return false
			}
			u = other.joinWith(u)
			return true
		})
		out = append(out, u)
	}
	return out
}

func (u *unit) joinWith(other *unit) *unit {
	both := *u
	both.vms, both.needs = slices.Concat(u.vms, other.vms), slices.Concat(u.needs, other.needs)
	both.demand, both.older = sumDemands(&u.demand, &other.demand), nil
	both.stays, both.companion = cmp.Or(u.stays, other.stays), cmp.Or(u.companion, other.companion)
	both.fill = max(u.fill, other.fill)
	if u.planned != other.planned { // the earlier plan has separated them
		both.planned = ""
	}
	both.updatePeaksAndSize()
	return &both
}

// listLostUnits returns the running VMs of a host as they need another one after its loss.
func (c *Cluster) listLostUnits(h *host) []*unit {
	units := c.listRunningUnits(h)
	for _, u := range units {
		u.boots = true
		if c.hasUnneededMemory {
			c.basis.applyTo(u)
		}
	}
	return units
}

// listRunningUnits returns all VMs of a host as they would migrate.
func (c *Cluster) listRunningUnits(h *host) (out []*unit) {
	for i := range h.VMs {
		if vm := &h.VMs[i]; !c.isExpected[vm.Need.VM] && vm.Need.Profile != nil {
			u := h.newUnit(vm)
			u.stays = vm.Stays
			out = append(out, u)
		}
	}
	return joinByAffinity(out)
}
