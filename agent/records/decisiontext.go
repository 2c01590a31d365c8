package records

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/internal/blocker"
	"headroom/internal/units"
	"headroom/planner"
)

// DescribeDecision returns what was decided, and why. to is the name of the destination.
func DescribeDecision(d *planner.Decision, to string) string {
	host := nameHost(d)
	switch d.Action {
	case planner.ActionMove:
		return fmt.Sprintf("Migrate %s, because %s.", describeMigration(d, to), DescribeCause(d))
	case planner.ActionPlan:
		return fmt.Sprintf("Planned: migrate %s, because %s.", describeMigration(d, to), DescribeCause(d))
	case planner.ActionAdvise:
		if d.CopiesDisks {
			return fmt.Sprintf(
				"Advice, which needs approval because it copies local disks: migrate %s, because %s.",
				describeMigration(d, to),
				DescribeCause(d),
			)
		}
		if d.Mode != planner.ModeAdvise && !d.QuietUntil.IsZero() {
			return fmt.Sprintf("Advice: migrate %s, because %s. Without an approval, %s.", describeMigration(d, to), DescribeCause(d),
				blocker.DescribeQuietWait(d.QuietUntil.UTC().Format(blocker.TimeFormat)))
		}
		return fmt.Sprintf("Advice, not applied in mode advise: migrate %s, because %s.", describeMigration(d, to), DescribeCause(d))
	case planner.ActionApprove:
		return fmt.Sprintf("Waiting for approval: migrate %s, because %s.", describeMigration(d, to), DescribeCause(d))
	case planner.ActionFrozen:
		return fmt.Sprintf("%s plans no migrations: %s.", host, d.Reason)
	case planner.ActionStuck:
		return fmt.Sprintf("No migration is possible while %s: %s.", describeLoad(d), d.Reason)
	}
	switch {
	case d.Drain || d.Inputs.Outgoing > 0:
		return fmt.Sprintf("No new migration from %s: %s.", host, d.Reason)
	case d.SitsOutPeak():
		return fmt.Sprintf("No migration: %s sits out a peak that it also had at this time on earlier days. It should end at about %s.",
			host, d.PeakEndsAt.UTC().Format("15:04 MST"))
	case !d.ConfirmsAt.IsZero():
		return fmt.Sprintf("No migration yet: copies are slow, so %s acts only if its overload lasts until %s.",
			host, d.ConfirmsAt.UTC().Format("15:04:05 MST"))
	case d.Inputs.Pressure >= 1:
		return fmt.Sprintf("No migration would gain more than it costs, although %s.", describeLoad(d))
	case len(d.Inputs.LowPriority) > 0:
		return fmt.Sprintf("No migration: %s. VMs with low priority count only as far as they slow others: %s.",
			describeLoad(d), strings.Join(d.Inputs.LowPriority, ", "))
	}
	return fmt.Sprintf("No migration: %s.", describeLoad(d))
}

// DescribeCause returns why the VM of a decision should migrate, as a clause. If the migration overcommits memory,
// a second clause states the worst case.
func DescribeCause(d *planner.Decision) string {
	worstCase := d.Evaluation.DescribeWorstCase()
	if worstCase == "" {
		return describeCause(d)
	}
	return describeCause(d) + "; " + worstCase
}

func describeCause(d *planner.Decision) string {
	host, in := nameHost(d), &d.Inputs
	switch d.MigrationCause() {
	case planner.CauseDrain:
		return host + " is being drained"
	case planner.CauseSleep:
		return host + " is about to power off"
	case planner.CauseFollow:
		return "another VM of its affinity group has migrated"
	case planner.CauseRule:
		if len(in.BrokenRules) == 1 {
			return "a rule is violated on " + host + ": " + in.BrokenRules[0]
		}
		return "a placement rule is violated on " + host
	case planner.CauseMemory:
		return fmt.Sprintf("%s has allocated %s of its memory", host, units.FormatPercent(in.MemoryShare))
	case planner.CauseMakeRoom:
		if d.Repair != "" {
			return d.Repair.Describe()
		}
		return "that frees capacity for a VM of an overloaded host"
	case planner.CauseSpace:
		return fmt.Sprintf("storage pool %s of %s is running out of space", d.RelievedPool, host)
	case planner.CausePreference:
		return "the destination meets more of its preferences than " + host
	case planner.CauseBalance:
		return fmt.Sprintf("%s is fuller than the destination, with %s of its memory allocated and %s of its CPU in use",
			host, units.FormatPercent(in.MemoryShare), units.FormatPercent(findCPUShare(in)))
	}
	if d.Evaluation.IsForIdleCores() {
		return "it has low priority and lacks CPU on " + host + ", and the destination has idle cores"
	}
	if d.LargestConsumer != "" && d.RelievedPool != "" {
		return fmt.Sprintf("%s (largest consumer on %s: %s)", describeContention(d), d.RelievedPool, d.LargestConsumer)
	}
	if d.LargestConsumer != "" {
		return describeContention(d) + " (largest consumer: " + d.LargestConsumer + ")"
	}
	return describeContention(d)
}

func describeContention(d *planner.Decision) string {
	host, in := nameHost(d), &d.Inputs
	need := units.FormatPercent(in.Pressure) + " of its " + api.Resource(in.ScarcestResource).Describe()
	switch {
	case d.RelievedResource != "" && api.Resource(d.RelievedResource).Describe() != api.Resource(in.ScarcestResource).Describe():
		return fmt.Sprintf("%s is at risk of running short of %s", host, api.Resource(d.RelievedResource).Describe())
	case d.ContentionAt < 0 && in.Pressure < 1:
		return fmt.Sprintf("%s would be overloaded if its VMs peaked together as their history suggests (its forecast is up to %s)", host, need)
	case d.ContentionAt <= 0:
		return fmt.Sprintf("the VMs on %s are expected to need up to %s within %s", host, need, formatDuration(in.Horizon))
	}
	return fmt.Sprintf("%s is forecast to be overloaded in %s, at up to %s", host, formatDuration(d.ContentionAt), need)
}

func describeLoad(d *planner.Decision) string {
	host, in := nameHost(d), &d.Inputs
	if in.VMs+in.Containers == 0 {
		return host + " runs no VMs"
	}
	load := fmt.Sprintf("%s has %s of its memory allocated and %s of its CPU in use",
		host, units.FormatPercent(in.MemoryShare), units.FormatPercent(findCPUShare(in)))
	if !in.Forecast.Ready {
		return load
	}
	return fmt.Sprintf("%s, and expects up to %s of its %s within %s",
		load, units.FormatPercent(in.Pressure), api.Resource(in.ScarcestResource).Describe(), formatDuration(in.Horizon))
}

func describeMigration(d *planner.Decision, to string) string {
	text := cmp.Or(d.VMName, string(d.VM))
	if d.Need != nil && d.Need.Memory > 0 && d.Evaluation != nil {
		text += fmt.Sprintf(" (%s, about %s)", units.FormatSize(d.Need.Memory), formatDuration(d.Evaluation.Cost.CopyTime))
	}
	if d.To == "" {
		return text
	}
	return text + " to " + to
}

func nameHost(d *planner.Decision) string { return cmp.Or(d.Name, string(d.Host)) }

func findCPUShare(in *planner.Inputs) float64 {
	if in.Usable.CPU <= 0 {
		return 0
	}
	return float64(in.NowDemand / in.Usable.CPU)
}

func formatDuration(d time.Duration) string {
	switch {
	case d < 90*time.Second:
		return fmt.Sprintf("%.0f s", max(1, d.Seconds()))
	case d < 2*time.Hour:
		return fmt.Sprintf("%.0f minutes", d.Minutes())
	}
	return fmt.Sprintf("%.0f hours", d.Hours())
}
