package capacity

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/internal/units"
	"headroom/planner/packing"
)

// The packing sees a week that slides, in rounded values, so its result scatters. Within these tolerances, the day's
// first advice stays in force.
const (
	hostTolerance = 1
	dateTolerance = week * units.Day
)

// runwayAdvice is the part of a runway that depends on the packing. Hosts exchange it.
type runwayAdvice struct {
	// Basis is a hash of the day, the hosts, the VMs and the length of the history.
	Basis   uint64    `json:"basis"`
	Horizon time.Time `json:"horizon"`
	// Ends are those of CPU and memory.
	Ends              [2]runwayEnd        `json:"ends"`
	LastsByMigrations bool                `json:"lasts_by_migrations,omitempty"`
	Purchase          api.RunwayExtension `json:"purchase,omitzero"`
}

// runwayEnd is when a resource runs out. A date beyond the horizon is zero.
type runwayEnd struct {
	Earliest time.Time `json:"earliest,omitzero"`
	Expected time.Time `json:"expected,omitzero"`
	Latest   time.Time `json:"latest,omitzero"`
}

// Confirms reports whether earlier advice has the same basis, and differs only by scatter.
func (a runwayAdvice) Confirms(earlier runwayAdvice) bool {
	for i, end := range a.Ends {
		shift := cmp.Or(end.Expected, a.Horizon).Sub(cmp.Or(earlier.Ends[i].Expected, a.Horizon))
		if shift.Abs() > dateTolerance {
			return false
		}
	}
	hosts := a.Purchase.Hosts
	return a.Basis == earlier.Basis && earlier.Purchase.Hosts >= max(0, hosts-hostTolerance) && earlier.Purchase.Hosts <= hosts+hostTolerance
}

// keepEarlierAdvice replaces the dates and the purchase with those in force, if the new ones confirm them.
func (f *forecast) keepEarlierAdvice(out *api.Runway) {
	fresh := f.extractAdvice(out)
	kept := f.SettleAdvice(fresh) // another host may have sent it
	hasModel := slices.ContainsFunc(f.Reports, func(report *packing.HostReport) bool { return report.Name == kept.Purchase.Like })
	if !fresh.Confirms(kept) || len(out.Uncordons) > 0 || kept.Purchase.Hosts > 0 && !hasModel {
		return
	}
	out.LastsByMigrations = kept.LastsByMigrations
	out.Extension = nil
	if kept.Purchase.Hosts > 0 {
		out.Extension = &kept.Purchase
	}
	for i, end := range kept.Ends {
		t := &out.Trends[i]
		t.EarliestAt, t.EndsAt, t.LatestAt = end.Earliest, end.Expected, end.Latest
		if !t.EndsAt.IsZero() {
			t.State = api.RunwayEnds
		} else if t.State == api.RunwayEnds {
			t.State = api.RunwayBeyondHorizon
		}
	}
}

func (f *forecast) extractAdvice(r *api.Runway) runwayAdvice {
	a := runwayAdvice{Basis: f.hashBasis(r), Horizon: f.findNoon().Add(time.Duration(r.HorizonDays) * units.Day), LastsByMigrations: r.LastsByMigrations}
	for i, t := range r.Trends {
		a.Ends[i] = runwayEnd{Earliest: t.EarliestAt, Expected: t.EndsAt, Latest: t.LatestAt}
	}
	if r.Extension != nil {
		a.Purchase = *r.Extension
	}
	return a
}

// hashBasis does not depend on where the VMs run. It includes the state, so that a lack of capacity is never held back.
func (f *forecast) hashBasis(r *api.Runway) uint64 {
	var members []string
	for _, report := range f.Reports {
		members = append(members, fmt.Sprintln(report.ID, report.CPUs))
		for i := range report.VMs {
			need := &report.VMs[i].Need
			members = append(members, fmt.Sprintln(need.VM, need.VCPUs, need.Memory))
		}
	}
	slices.Sort(members)
	hash := fnv.New64a()
	fmt.Fprintln(hash, f.findNoon().Unix(), r.HistoryDays, r.State, slices.Compact(members))
	return hash.Sum64()
}
