package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
	"headroom/cmd/headroom/rolling"
)

const unmarkedGuestsWarning = "Warning: a guest that Terraform or Ansible manages without a sign stays away too, " +
	"and their next run can recreate it. Mark such guests first: " + api.Guide

var stayingHostColumns = display.Columns[rolling.HostPlan]{
	{Head: "HOST", Cell: func(h rolling.HostPlan) string { return h.Name }},
	{Head: "TAKES", Cell: func(h rolling.HostPlan) string { return display.RoughDuration(h.TakesS) }},
	{Head: "STAY AWAY", Cell: func(h rolling.HostPlan) string { return display.OrAbsent(listStayingGuests(h)) }},
	{Head: "NOTE", Cell: func(h rolling.HostPlan) string { return display.OrAbsent(h.Note) }},
}

func listStayingGuests(h rolling.HostPlan) string {
	var staying []string

	for _, m := range h.Migrations {
		if m.To != "" && m.MayStay {
			staying = append(staying, m.Name)
		}
	}

	return strings.Join(staying, ", ")
}

// writeHostsWithoutReturns shows no destinations, because these depend on which hosts are updated by then.
func writeHostsWithoutReturns(w io.Writer, plan *rolling.Plan) {
	cli.WriteTable(w, stayingHostColumns.Tabulate(plan.Hosts, display.NoGaps))
	cli.WriteRow(w)

	hasStayingGuests := false

	for _, h := range plan.Hosts {
		for _, m := range h.Migrations {
			switch {
			case m.To == "":
			case m.MayStay:
				hasStayingGuests = true
			case m.WhyReturns == "":
				cli.WriteRow(w, fmt.Sprintf("%s returns to %s, whose agent is too old.", m.Name, h.Name))
			default:
				cli.WriteRow(w, fmt.Sprintf("%s returns to %s: %s.", m.Name, h.Name, m.WhyReturns))
			}
		}
	}

	cli.WriteRow(w, "With --no-return: "+describeEffort(plan.Comparison.WithoutReturns))
	cli.WriteRow(w, "With all returns: "+describeEffort(plan.Comparison.WithReturns))

	if hasStayingGuests {
		cli.WriteRow(w, unmarkedGuestsWarning)
	}
}

func describeEffort(e rolling.Effort) string {
	return "about " + display.Count(e.Migrations, "migration") + " and " + display.RoughDuration(e.TakesS) + "."
}

// writeCommands prints the commands of the built-in update.
func writeCommands(w io.Writer, plan *rolling.Plan) {
	for _, h := range plan.Hosts {
		if len(h.Commands) > 0 {
			cli.WriteRow(w, "\nCommands on "+h.Name+":")
		}

		for _, command := range h.Commands {
			cli.WriteRow(w, "  "+command)
		}
	}
}

// writeUntestedVersions says each note once, because all hosts usually get the same packages.
func writeUntestedVersions(w io.Writer, plan *rolling.Plan) {
	var notes []string
	for _, h := range plan.Hosts {
		notes = append(notes, h.UntestedVersions...)
	}

	slices.Sort(notes)

	for _, note := range slices.Compact(notes) {
		cli.WriteRow(w, "Note: after this update, "+note+".")
	}
}
