package display

import (
	"cmp"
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

func tabulateSteps(steps []api.PlanStep) Table {
	t := Table{Title: "Steps", Head: []string{"VM", "From", "To", "Data", "Time", "Downtime", "Gain", "Cost", "Cause"},
		Note: "Each step assumes the earlier ones, and is checked again when it starts."}
	for _, s := range steps {
		cause := NamePurpose(s.Move.Purpose)
		if s.Move.Repair != "" {
			cause += " for N+1"
		}
		if s.Move.CopiesDisks {
			cause += "; copies disks"
		}
		t.addRow("", NameVMs(s.Move), s.Move.From.Name, s.Move.To.Name, units.FormatBytes(s.Bytes), Seconds(s.CopyS),
			fmt.Sprintf("%.0f ms", s.DowntimeMS), fmt.Sprintf("%.0f", s.GainCS), fmt.Sprintf("%.0f", s.CostCS), cause)
		t.Rows[len(t.Rows)-1].Guests = s.Move.VMs
	}
	return t
}

func tabulatePlannedHosts(p *api.ClusterPlan) Table {
	t := Table{Title: "Hosts before and after the plan", Head: []string{"Host", "VMs", "Memory allocated"}}
	if len(p.Steps) == 0 {
		t.Title = "Hosts"
	}
	for _, h := range p.Hosts {
		t.addRow("", h.Name, describePair(strconv.Itoa(h.Before.VMs), strconv.Itoa(h.After.VMs)), describeShares(h.Before.Memory, h.After.Memory))
	}

	addIfKnown := func(head string, findShares func(*api.PlannedHost) (before, after *float64)) {
		isKnown := func(h api.PlannedHost) bool { return cmp.Or(findShares(&h)) != nil }
		if !slices.ContainsFunc(p.Hosts, isKnown) {
			return
		}

		t.Head = append(t.Head, head)
		for i := range p.Hosts {
			t.Rows[i].Cells = append(t.Rows[i].Cells, describeShares(findShares(&p.Hosts[i])))
		}
	}

	if !slices.ContainsFunc(p.Hosts, func(h api.PlannedHost) bool { return h.Peaks != nil }) { // hosts that lack data have only the present
		addIfKnown("CPU demand", func(h *api.PlannedHost) (_, _ *float64) { return h.Before.CPU, h.After.CPU })
		addIfKnown("Busiest disk", func(h *api.PlannedHost) (_, _ *float64) { return h.Before.Disk, h.After.Disk })
		addIfKnown("Busiest uplink", func(h *api.PlannedHost) (_, _ *float64) { return h.Before.Network, h.After.Network })
		return t
	}

	t.Note = "A peak is the highest demand of the host's guests in the last week, at present and in the next day's forecast, wherever they ran."
	for r, head := range []string{"CPU peak", "Memory peak", "Disk peak", "Uplink peak"} {
		addIfKnown(head, func(h *api.PlannedHost) (_, _ *float64) {
			if peak := listPeaks(h)[r]; peak != nil {
				return &peak.Before, &peak.After
			}
			return nil, nil
		})
	}
	return t
}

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
