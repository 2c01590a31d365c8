package api

import (
	"slices"
	"strings"

	"headroom/internal/names"
	"headroom/internal/units"
)

// FailoverRemedy gives a cluster the capacity and the votes for N+1. Each of its ways has passed the check of a
// what-if. If migrations suffice, it names no other way.
type FailoverRemedy struct {
	Migrations []PlanMove `json:"migrations,omitempty"`
	// Commands make the migrations, in this order. They are absent in a what-if, and without agents.
	Commands []string `json:"commands,omitempty"`
	// Purchase is added to the hosts of a what-if.
	Purchase *RunwayExtension `json:"purchase,omitempty"`
	// HostsWithMigrations would suffice instead, with the migrations that a what-if with them names.
	HostsWithMigrations int `json:"hosts_with_migrations,omitempty"`
	// HostsWithQDevice would suffice instead, together with a QDevice. It may be 0.
	HostsWithQDevice *int `json:"hosts_with_qdevice,omitempty"`
	// Releases names the reservations without which no purchase is needed. Those of a week at most justify none.
	// Migrations follow their release.
	Releases []string `json:"releases,omitempty"`
	// Uncordons names the cordoned hosts that N+1 needs. Migrations and Purchase follow the end of their cordons.
	Uncordons []string `json:"uncordons,omitempty"`
	// IsForRecentLoad means that only the load of the last two hours, or its forecast, needs the purchase.
	IsForRecentLoad bool `json:"for_recent_load,omitempty"`
}

// RepairCutOff says that a search for migrations has not shown that there are none.
const RepairCutOff = "The search for migrations that restore N+1 has stopped at its limit, " +
	"so moving more VMs by hand may still help"

// DescribeRemedy says in whole sentences what restores N+1; empty: no remedy is known.
func (c Capacity) DescribeRemedy() string {
	if !c.IsRepairCutOff {
		return c.describeWays()
	}

	return strings.TrimSpace(c.describeWays() + " " + RepairCutOff + ".")
}

func (c Capacity) describeWays() string {
	r := c.Remedy
	if r == nil {
		return ""
	}

	goal := "To restore N+1"
	if c.hasOtherFailoverFault() {
		goal = "As one step towards N+1"
	}

	var ways []string
	if len(r.Releases) > 0 {
		ways = append(ways, "release what is reserved for "+names.ListFew(r.Releases))
	}

	if len(r.Uncordons) > 0 && r.Purchase == nil {
		ways = append(ways, "uncordon "+names.ListFew(r.Uncordons))
	}

	if len(r.Migrations) > 0 {
		return goal + ", " + strings.Join(append(ways, r.describeMigrations()), ", and ")
	}

	if r.Purchase != nil {
		ways = append(ways, r.Purchase.formatAdvice(r.Uncordons))
	}

	if r.HostsWithMigrations > 0 {
		ways = append(ways, "only "+units.Count(r.HostsWithMigrations, "such host")+" and migrate some VMs")
	}

	if hosts := r.HostsWithQDevice; hosts != nil && *hosts > 0 {
		ways = append(ways, units.Count(*hosts, "such host")+" and a QDevice")
	} else if hosts != nil {
		ways = append(ways, "a QDevice")
	}

	text := goal + ", " + strings.Join(ways, ", or ") + "."
	if r.IsForRecentLoad {
		text += " Only the load of the last two hours needs that, so check again before you buy."
	}

	return text
}

func (r *FailoverRemedy) describeMigrations() string {
	text := "migrate " + strings.Join(nameMigrations(r.Migrations), ", then ")
	if len(r.Commands) == 0 {
		return text + "."
	}

	return text + ": `" + strings.Join(r.Commands, " && ") + "`"
}

// hasOtherFailoverFault reports whether N+1 fails for a cause that the remedy leaves.
func (c Capacity) hasOtherFailoverFault() bool {
	isRefused := func(vm HomelessVM) bool { return vm.IsBound && !vm.IsTied }
	hasRefusedVM := func(l Loss) bool { return slices.ContainsFunc(l.Homeless, isRefused) }
	lacksVotes := len(c.NeededForQuorum) > 0 && c.Remedy.Purchase == nil
	leavesVM := slices.ContainsFunc(c.Unplaced, func(vm HomelessVM) bool { return vm.IsBound })

	return lacksVotes || leavesVM || slices.ContainsFunc(c.Hosts, hasRefusedVM) || c.hasRecoveryFault()
}

func (c Capacity) hasRecoveryFault() bool {
	return len(NewVerdict(c.listRecoveryCauses()...).ListFaults()) > 0
}

// LacksCapacity reports whether more capacity would give a VM a place, with all hosts up or after the failure of one.
func (c Capacity) LacksCapacity() bool {
	isShort := func(vm HomelessVM) bool { return !vm.IsBound }
	hasShortVM := func(l Loss) bool { return slices.ContainsFunc(l.Homeless, isShort) }

	return slices.ContainsFunc(c.Unplaced, isShort) || slices.ContainsFunc(c.Hosts, hasShortVM)
}

// HasFailover reports whether N+1 is known to hold for each host, apart from the guests that are tied to theirs.
// Otherwise nothing may be said to fit with N+1.
func (c Capacity) HasFailover() bool {
	obstacles := len(c.Silent) + len(c.NeededForQuorum)
	obstacles += len(c.listShortHosts()) + len(c.listAssumedHosts())

	return obstacles == 0 && !c.LacksPlaces() && !c.hasRecoveryFault()
}

// ListMore returns More while N+1 holds.
func (c Capacity) ListMore() []MoreVMs {
	if !c.HasFailover() {
		return nil
	}

	return c.More
}

// DescribeMargin says in one sentence how much growth fits; empty: that is unknown, or the runway says that none does.
func (c Capacity) DescribeMargin() string {
	switch r := c.Runway; {
	case r == nil || r.Margin == nil || r.State == RunwayExhausted && *r.Margin == GrowthMargin{}:
		return ""
	case c.FailsAtUsualPeak() && *r.Margin != GrowthMargin{}:
		return "Growth that fits with N+1 at last week's load: " + r.Margin.describe() + "."
	case c.HasFailover() || *r.Margin == GrowthMargin{}:
		return r.DescribeMargin()
	case c.HoldsAtMeasuredUse():
		return "Growth that fits at measured use: " + r.Margin.describe() + "."
	}

	return "The room for growth is stated once N+1 holds."
}

// DescribeRunway is Runway.Summary. If N+1 lacks capacity that the runway finds, it says what the runway leaves out.
func (c Capacity) DescribeRunway() string {
	r := c.Runway
	if !c.LacksCapacity() || c.HoldsAtMeasuredUse() || r.RepairMigrations > 0 || r.Reason != "" {
		return r.Summary()
	}

	if c.hasReservedMemory() || c.Remedy != nil && len(c.Remedy.Releases) > 0 {
		return r.summarize("Runway without short reservations and the recent load: ")
	}

	return r.summarize("Runway without the recent load: ")
}
