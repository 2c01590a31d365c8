package display

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"headroom/agent/api"
	"headroom/internal/names"
	"headroom/internal/units"
)

// Plan is an api.ClusterPlan in words.
type Plan struct {
	Summary string
	// Benefit is an estimate from the last week; empty: the plan would have prevented no overload.
	Benefit      string
	Steps, Hosts Table
	// Reasons has a sentence for each step that lowers a peak.
	Reasons []string
	// Notes are warnings, and what the plan leaves out.
	Notes []string
	// HowToApply is empty if there are no steps.
	HowToApply string
}

// ScoreColumns are those of Plan.Steps with the planner's own figures, and ScoreNote explains them.
var ScoreColumns = []string{"Gain", "Cost"}

const ScoreNote = "Gain and cost are the planner's scores in core-seconds, and no measured times."

// DescribePlan describes the plan of a cluster.
func DescribePlan(p *api.ClusterPlan) Plan {
	out := Plan{Summary: summarisePlan(p), Steps: tabulateSteps(p.Steps), Hosts: tabulatePlannedHosts(p), Notes: listPlanNotes(p)}
	out.Benefit = describePlanBenefit(p)
	for i := range p.Steps {
		if s := &p.Steps[i]; s.Relief != nil {
			out.Reasons = append(out.Reasons, fmt.Sprintf("%s to %s: %s.", NameVMs(s.Move), s.Move.To.Name, DescribeReason(s, p.At)))
		}
	}

	switch {
	case AwaitsOperator(p):
		out.HowToApply = "Apply all steps with `headroom approve --plan " + p.ID + "`, or add the names of VMs to apply only theirs."
	case len(p.Steps) > 0:
		out.HowToApply = "In mode auto the hosts migrate without approval. They choose the moment, and may choose other VMs."
	}
	return out
}

// AwaitsOperator reports whether a plan has a step that no host will make by itself now.
func AwaitsOperator(p *api.ClusterPlan) bool {
	return p != nil && slices.ContainsFunc(p.Steps, func(s api.PlanStep) bool { return s.Mode != "auto" || !s.QuietUntil.IsZero() })
}

// describeAbsentFromPlan leaves out the hosts that DescribeIncompletePlan names. p may be nil.
func describeAbsentFromPlan(p *api.ClusterPlan) (notes []string) {
	if p == nil {
		return nil
	}

	for _, h := range p.Missing {
		if h.Reason != api.MissingTooOld {
			notes = append(notes, fmt.Sprintf("%s is not part of the plan: %s.", h.Host, h.Problem))
		}
	}

	return notes
}

func summarisePlan(p *api.ClusterPlan) string {
	if len(p.Steps) == 0 && len(describeAbsentFromPlan(p)) > 0 {
		return "The cluster's plan has no migrations between the hosts that answered."
	}
	if len(p.Steps) == 0 {
		return "The cluster's plan has no migrations."
	}
	vms, bytes, seconds := 0, uint64(0), 0.0
	for _, step := range p.Steps {
		vms += len(step.Move.VMs)
		bytes += step.Bytes
		seconds += step.CopyS
	}
	return fmt.Sprintf("Plan %s: %s, %s to copy in about %s.", p.ID, Count(vms, "migration"), units.FormatBytes(bytes), Seconds(seconds))
}

func describePlanBenefit(p *api.ClusterPlan) string {
	prevented := describeOverloads(p.LastWeek)
	if prevented == "" {
		return ""
	}
	return "In the last week, that placement would have prevented an estimated " + prevented + "."
}

var stepColumns = Columns[api.PlanStep]{
	{
		Head:    "VM",
		Cell:    func(s api.PlanStep) string { return NameVMs(s.Move) },
		Subject: func(s api.PlanStep) Subject { return Subject{Guests: s.Move.VMs} },
	},
	{Head: "From", Cell: func(s api.PlanStep) string { return s.Move.From.Name }},
	{Head: "To", Cell: func(s api.PlanStep) string { return s.Move.To.Name }},
	{Head: "Data", Cell: func(s api.PlanStep) string { return units.FormatBytes(s.Bytes) }},
	{Head: "Time", Cell: func(s api.PlanStep) string { return Seconds(s.CopyS) }},
	{Head: "Downtime", Cell: func(s api.PlanStep) string { return fmt.Sprintf("%.0f ms", s.DowntimeMS) }},
	{Head: "Gain", Cell: func(s api.PlanStep) string { return fmt.Sprintf("%.0f", s.GainCS) }},
	{Head: "Cost", Cell: func(s api.PlanStep) string { return fmt.Sprintf("%.0f", s.CostCS) }},
	{Head: "Cause", Cell: describeStepCause},
}

func tabulateSteps(steps []api.PlanStep) Table {
	t := stepColumns.Tabulate(steps, GapsInVerdict).WithTitle("Steps")
	t.Note = "Each step assumes the earlier ones, and is checked again when it starts."

	return t
}

func describeStepCause(s api.PlanStep) string {
	cause := NamePurpose(s.Move.Purpose)
	if s.Move.Repair != "" {
		cause += " for N+1"
	}

	if s.Move.CopiesDisks {
		cause += "; copies disks"
	}

	return cause
}

var (
	plannedHostColumns = Columns[api.PlannedHost]{
		{Head: "Host", Cell: func(h api.PlannedHost) string { return h.Name }},
		{Head: "VMs", Cell: func(h api.PlannedHost) string {
			return describePair(strconv.Itoa(h.Before.VMs), strconv.Itoa(h.After.VMs))
		}},
		{
			Head: "Memory allocated",
			Cell: func(h api.PlannedHost) string { return describeShares(h.Before.Memory, h.After.Memory) },
		},
	}

	// plannedDemandColumns are for hosts that lack data, and so have only the present.
	plannedDemandColumns = Columns[api.PlannedHost]{
		{
			Head:       "CPU demand",
			Cell:       func(h api.PlannedHost) string { return describeShares(h.Before.CPU, h.After.CPU) },
			IsOptional: true,
		},
		{
			Head:       "Busiest disk",
			Cell:       func(h api.PlannedHost) string { return describeShares(h.Before.Disk, h.After.Disk) },
			IsOptional: true,
		},
		{
			Head:       "Busiest uplink",
			Cell:       func(h api.PlannedHost) string { return describeShares(h.Before.Network, h.After.Network) },
			IsOptional: true,
		},
	}

	plannedPeakColumns = Columns[api.PlannedPeaks]{
		{
			Head:       "CPU peak",
			Cell:       func(p api.PlannedPeaks) string { return IfKnown(p.CPU, describePeakChange) },
			IsOptional: true,
		},
		{
			Head:       "Memory peak",
			Cell:       func(p api.PlannedPeaks) string { return IfKnown(p.Memory, describePeakChange) },
			IsOptional: true,
		},
		{
			Head:       "Disk peak",
			Cell:       func(p api.PlannedPeaks) string { return IfKnown(p.Disk, describePeakChange) },
			IsOptional: true,
		},
		{
			Head:       "Uplink peak",
			Cell:       func(p api.PlannedPeaks) string { return IfKnown(p.Network, describePeakChange) },
			IsOptional: true,
		},
	}
)

func tabulatePlannedHosts(p *api.ClusterPlan) Table {
	loadColumns, note := plannedDemandColumns, ""

	if slices.ContainsFunc(p.Hosts, func(h api.PlannedHost) bool { return h.Peaks != nil }) {
		loadColumns = Embed(func(h api.PlannedHost) *api.PlannedPeaks { return h.Peaks }, plannedPeakColumns...)
		note = "A peak is the highest demand of the host's guests in the last week, at present " +
			"and in the next day's forecast, wherever they ran."
	}

	t := slices.Concat(plannedHostColumns, loadColumns).Tabulate(p.Hosts, GapsInVerdict)
	t.Title, t.Note = "Hosts before and after the plan", note

	if len(p.Steps) == 0 {
		t.Title = "Hosts"
	}

	return t
}

func describePeakChange(peak api.PeakChange) string { return describeShares(&peak.Before, &peak.After) }

func describePair(before, after string) string {
	if before == after {
		return before
	}
	return before + " → " + after
}

func describeShares(before, after *float64) string {
	return describePair(IfKnown(before, units.FormatPercent), IfKnown(after, units.FormatPercent))
}

func listPlanNotes(p *api.ClusterPlan) (notes []string) {
	if p.Note != "" {
		notes = append(notes, p.Note+".")
	}
	if note := describeQuietSteps(p.Steps); note != "" {
		notes = append(notes, note)
	}
	if p.LosesFailover != "" {
		notes = append(notes, p.LosesFailover+". Relieving a shortage and satisfying a rule have priority over that.")
	}
	if i := slices.IndexFunc(p.Steps, func(s api.PlanStep) bool { return s.AdviseOnly != "" }); i >= 0 {
		notes = append(notes, fmt.Sprintf("headroom cannot apply all steps, such as that of %s: %s.", NameVMs(p.Steps[i].Move), p.Steps[i].AdviseOnly))
	}
	if slices.ContainsFunc(p.Steps, func(s api.PlanStep) bool { return s.Move.Repair != "" }) {
		notes = append(notes, "N+1 is not met. The steps for N+1 restore it together, and wait for approval in every mode.")
	} else if p.RestoresFailover {
		notes = append(notes, "N+1 is not met. This plan also restores the capacity for it.")
	}
	if slices.ContainsFunc(p.Steps, func(s api.PlanStep) bool { return s.Move.CopiesDisks }) {
		notes = append(notes, "A step that copies local disks waits for approval in every mode. Approving it is the consent to the copy.")
	}
	if slices.ContainsFunc(p.Steps, func(s api.PlanStep) bool { return s.Move.Purpose == "space" }) {
		notes = append(notes, "Storage space returns only when the source copy is deleted. `headroom images` on the source lists the copies that are left.")
	}
	for _, h := range p.Hosts {
		if strings.HasPrefix(h.Note, h.Name+" ") {
			notes = append(notes, h.Note+".")
		} else if h.Note != "" {
			notes = append(notes, h.Name+": "+h.Note+".")
		}
		notes = append(notes, listRemainingPeaks(&h, p.At)...)
		if isOverloaded(h.Before) && h.After.VMs < h.Before.VMs {
			notes = append(notes, h.Name+" is overloaded, which hides part of its demand. It may need more migrations afterwards.")
		}
	}
	notes = append(notes, describeAbsentFromPlan(p)...)
	notes = append(notes, DescribeIncompletePlan(p)...)
	if p.IsTruncated {
		notes = append(notes, "The search has reached its limit. Apply these steps, and then plan again.")
	}
	return append(notes, describeAge(p.AgeS)...)
}

// DescribeIncompletePlan returns a sentence if the agents of some hosts are too old to take part. p may be nil.
func DescribeIncompletePlan(p *api.ClusterPlan) []string {
	var older []string
	for i := 0; p != nil && i < len(p.Missing); i++ {
		if p.Missing[i].Reason == api.MissingTooOld {
			older = append(older, p.Missing[i].Host)
		}
	}

	if len(older) == 0 {
		return nil
	}
	return []string{"The cluster's plan is incomplete until headroom is upgraded on " + names.ListFew(older) + "."}
}

// describeQuietSteps names the earliest end of the quiet hours that hold back steps; empty: none do.
func describeQuietSteps(all []api.PlanStep) string {
	held := slices.DeleteFunc(slices.Clone(all), func(s api.PlanStep) bool { return s.QuietUntil.IsZero() })
	if len(held) == 0 {
		return ""
	}

	which := "this plan"
	if len(held) < len(all) {
		which = fmt.Sprintf("%d of the %d steps", len(held), len(all))
	}
	first := slices.MinFunc(held, func(a, b api.PlanStep) int { return a.QuietUntil.Compare(b.QuietUntil) })
	return fmt.Sprintf("For %s, %s. An approved step starts at once.", which, QuietWait(first.QuietUntil))
}

func isOverloaded(l api.PlannedLoad) bool {
	return slices.ContainsFunc([]*float64{l.CPU, l.Disk, l.Network}, func(share *float64) bool { return share != nil && *share > 1 })
}
