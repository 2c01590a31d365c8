package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/planner"
)

// arrivalTime is how long before a death a migration to its host is worth naming.
const arrivalTime = time.Hour

// guestDeath is a VM of this host that has crashed or was killed.
type guestDeath struct {
	VM                 planner.VMID
	Name               string
	WasKilledForMemory bool
	// PrecedesStart is true if the time of the death is unknown, because the agent was not running.
	PrecedesStart bool
	// Arrivals may be of any age.
	Arrivals []guestArrival
}

// guestArrival is the last migration of a guest to this host.
type guestArrival struct {
	Name string
	At   time.Time
}

// addDeath lists a death for a day, and saves it at once. It replaces an earlier death of that VM, so a VM that keeps
// crashing causes one notification.
func (m *Monitor) addDeath(death guestDeath) {
	if m == nil {
		return
	}

	problem := Problem{Code: VMDied, HostID: m.opts.ID, Host: m.opts.Name, Subject: string(death.VM), Since: time.Now().UTC()}
	problem.Text = cluster.CleanText(describeDeath(death, problem.Since), cluster.MaxText)
	m.addIncident(alarm{Problem: problem})
	m.saveState()
}

func describeDeath(death guestDeath, now time.Time) string {
	text := "VM " + cleanName(death.Name) + " crashed or was killed"
	if death.WasKilledForMemory {
		text = "the kernel killed VM " + cleanName(death.Name) + " for lack of memory"
	}

	period := "the hour before"
	if death.PrecedesStart {
		text += " while the agent was not running"
		period = "the hour before the agent's start"
	}

	recent := slices.DeleteFunc(slices.Clone(death.Arrivals), func(a guestArrival) bool { return now.Sub(a.At) > arrivalTime })
	if len(recent) == 0 {
		return text + "; no running guest had migrated to this host in " + period
	}
	return text + "; migrated to this host in " + period + ": " + describeArrivals(recent, now)
}

// describeArrivals names the latest ones, such as "web (4 min earlier), db (50 min earlier) and 2 more".
func describeArrivals(arrivals []guestArrival, now time.Time) string {
	const maxBytes = 180 // leaves enough of cluster.MaxText for the rest

	slices.SortFunc(arrivals, func(a, b guestArrival) int { return b.At.Compare(a.At) })
	var named []string
	for i, arrival := range arrivals {
		minutes := max(1, int(now.Sub(arrival.At).Round(time.Minute).Minutes()))
		named = append(named, fmt.Sprintf("%s (%d min earlier)", cleanName(arrival.Name), minutes))
		if len(strings.Join(named, ", ")) > maxBytes {
			return fmt.Sprintf("%s and %d more", strings.Join(named[:i], ", "), len(arrivals)-i)
		}
	}
	return strings.Join(named, ", ")
}

// endDeaths removes the deaths that a new silence covers. They are past, and must not return when it expires.
func (m *Monitor) endDeaths(silence api.Silence) {
	m.alarms.Edit(func(all map[problemKey]alarm) {
		maps.DeleteFunc(all, func(_ problemKey, a alarm) bool { return a.Code == VMDied && silence.Covers(a.renderForAPI()) })
	})
	m.saveState()
}
