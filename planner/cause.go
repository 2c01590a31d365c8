package planner

import (
	"cmp"
	"slices"
	"time"
)

// Cause is why a VM migrates. Decisions and migration records store these words.
type Cause string

// The causes.
const (
	CauseManual     Cause = "manual"     // an operator migrates this VM
	CauseDrain      Cause = "drain"      // an operator empties the host
	CauseReturn     Cause = "return"     // the VM returns to the host that it left in a drain
	CauseSleep      Cause = "sleep"      // the host empties itself in order to power off
	CauseFollow     Cause = "follow"     // the VM follows another one of its affinity group
	CauseRule       Cause = "rule"       // a placement rule is violated
	CauseMemory     Cause = "memory"     // the host has allocated more memory than it may
	CauseContention Cause = "contention" // the host lacks a resource, or is forecast to
	CauseMakeRoom   Cause = "make-room"  // the VM frees capacity for one of an overloaded host
	CauseBalance    Cause = "balance"    // load balancing
)

// Restrictions says what can hold back the migrations of one cause. Hard rules, such as pins and
// CPU compatibility, apply to all causes.
type Restrictions struct {
	// Priority orders the migrations of one host; 1 goes first. Within a priority, the net gain decides.
	Priority int
	// Mode is true if the mode of the VM or its host must permit the migration.
	Mode bool
	// Pause, QuietHours and Cooldown are true if the migration waits until these have ended.
	Pause, QuietHours, Cooldown bool
	// Failover is true if the migration must not cost the cluster N+1.
	Failover bool
}

type causeRow struct {
	cause Cause
	Restrictions
}

// causeTable is printed in docs/concepts/planning.md.
var causeTable = []causeRow{
	{CauseManual, Restrictions{Priority: 1}},
	{CauseDrain, Restrictions{Priority: 2, Pause: true}},
	{CauseSleep, Restrictions{Priority: 2, Mode: true, Pause: true, QuietHours: true, Cooldown: true, Failover: true}},
	{CauseReturn, Restrictions{Priority: 3, Mode: true, Pause: true}},
	{CauseFollow, Restrictions{Priority: 4, Mode: true, Pause: true, QuietHours: true}},
	{CauseRule, Restrictions{Priority: 5, Mode: true, Pause: true, QuietHours: true, Cooldown: true}},
	{CauseMemory, Restrictions{Priority: 6, Mode: true, Pause: true, QuietHours: true, Cooldown: true}},
	{CauseContention, Restrictions{Priority: 6, Mode: true, Pause: true, QuietHours: true, Cooldown: true}},
	{CauseMakeRoom, Restrictions{Priority: 6, Mode: true, Pause: true, QuietHours: true, Cooldown: true}},
	{CauseBalance, Restrictions{Priority: 7, Mode: true, Pause: true, QuietHours: true, Cooldown: true, Failover: true}},
}

// Restrictions returns the restrictions of a cause. An unknown cause has the strictest ones.
func (c Cause) Restrictions() Restrictions {
	i := slices.IndexFunc(causeTable, func(row causeRow) bool { return row.cause == c })
	if i < 0 {
		i = len(causeTable) - 1
	}
	return causeTable[i].Restrictions
}

// HostRefusals lists the reasons why a host starts no migration for this cause now, of whichever VM.
func (c Cause) HostRefusals(now time.Time, h *Host, p *Policy) []Refusal {
	var out refusalList
	applies := c.Restrictions()
	if applies.Pause && h.Paused != "" {
		out = append(out, refuse(RefusePaused, "%s", h.Paused))
	}
	if until, isQuiet := p.quietUntil(now); applies.QuietHours && isQuiet {
		out = append(out, refuse(RefuseQuietHours, "quiet hours: only an operator moves VMs before %s", until.Format("Mon 15:04 MST")))
	}
	if c == CauseManual { // the operator judges the state of the cluster
		return out
	}
	if missing := h.missingData(); len(missing) > 0 && c != CauseDrain {
		out = append(out, refuse(RefuseMissingData, "missing data: %s", summariseMissing(missing)))
	}
	if !h.View.Stable {
		out = append(out, refuse(RefuseUnhealthy, "the cluster is not stable: %s", cmp.Or(h.View.Why, "no reason given")))
	}
	if h.HealthScore > 0 {
		out = append(out, refuse(RefuseUnhealthy, "this agent responds to its peers too slowly (health score %d, must be 0)", h.HealthScore))
	}
	return out
}

// drainCause returns the cause for which the host is being emptied; empty: it is not.
func (h *Host) drainCause() Cause {
	switch {
	case !h.Draining:
		return ""
	case h.Drain.IsAutomatic:
		return CauseSleep
	}
	return CauseDrain
}

// cause returns the cause of a candidate's migration, as far as it is known without a destination.
func (c *candidate) cause() Cause { return cmp.Or(c.duty, c.Evaluation.causeOfGain()) }

// cause returns the cause of the migration to this destination.
func (o *option) cause() Cause {
	if o.c.duty == "" && o.c.joinsCompanion(o.dst.Offer) {
		return CauseRule
	}
	return cmp.Or(o.c.duty, o.causeOfGain())
}

// causeOfGain returns the cause of a migration that is made for its gain.
func (e *Evaluation) causeOfGain() Cause {
	switch {
	case e.EvenGain > 0:
		return CauseBalance
	case e.MemoryGain > 0:
		return CauseMemory
	case e.RoomGain > 0:
		return CauseMakeRoom
	}
	return CauseContention
}
