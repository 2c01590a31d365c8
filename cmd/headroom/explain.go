package main

import (
	"context"
	"fmt"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/cmd/headroom/internal/words"
	"headroom/planner/negotiate"
)

// explainCmd explains a decision.
type explainCmd struct{ *env }

func (c *explainCmd) newCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "explain VM|DECISION",
		Short: "Explain why a VM moved or stayed",
		Long: `Explain why a VM moved or stayed. Give a VM for the latest decision about it, or the
ID of a decision.

The output says which value decided, what would have changed the decision, and why
other hosts refused. Some minutes after the decision it also says whether the
prediction was right.`,
		Example: "  headroom explain web1\n  headroom explain 1789041600000000000",
		Args:    exactArgs(1),

		ValidArgsFunction: c.completeArgument(c.vmNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			var arrival string
			x, err := lookAtVM(cmd.Context(), c.env, args[0], func(client *api.Client, ctx context.Context, vm string) (api.Explanation, error) {
				x, err := client.Explain(ctx, vm)
				if err == nil && !c.json && !isDecisionID(vm) {
					arrival = describeArrival(ctx, client, vm)
				}
				return x, err
			})
			if err != nil {
				return err
			}
			return c.printResult(x, func(w *tabwriter.Writer) {
				writeLines(w, x.Text)
				writeRow(w, "Decision: "+x.Decision.ID)
				writeRow(w, learnedLine(x.Learned))
				if arrival != "" {
					writeRow(w, arrival)
				}
			})
		},
	}
}

// describeArrival says where a VM has come from, if its last migration has brought it to the host of the client. Only
// the source knows why.
func describeArrival(ctx context.Context, client *api.Client, vm string) string {
	last, _ := client.Migrations(ctx, api.Query{VM: vm, Limit: 1}) // the explanation stands without it
	if len(last) == 0 || last[0].Outcome != string(negotiate.DestOwned) {
		return ""
	}
	return fmt.Sprintf("It has come from %s (%s). Ask that host why it moved.", last[0].From, words.Time(last[0].Started))
}

func writeLines(w *tabwriter.Writer, text []string) {
	for _, line := range text {
		writeRow(w, line)
	}
}

// learnedLine is what the agent learned from earlier migrations, on one line.
func learnedLine(l api.Learned) string {
	if l.Migrations == 0 {
		return "Learned: nothing yet, because no migration from this host has succeeded."
	}
	text := fmt.Sprintf("Learned from %d migrations: predicted copy times are multiplied by %.2f, predicted blackouts by %.2f",
		l.Migrations, l.CopyFactor, l.BlackoutFactor)
	for i, e := range l.Links {
		if i == 3 {
			text += fmt.Sprintf("; and %d more peers", len(l.Links)-i)
			break
		}
		text += fmt.Sprintf("; %.0f MiB/s to %s", e.MiBPerS, e.Peer)
	}
	return text + fmt.Sprintf("; %d of %d migrations failed in the last 24 hours.", l.RecentFailed, l.RecentMigrations)
}

// planCmd shows what the agent would decide now and what it plans.
type planCmd struct{ *env }

func (c *planCmd) newCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "plan",
		Short: "Show the planned migrations, and what the agent would do now",
		Long: `Show the migrations that are planned before contention of the next day, and what the
agent would do now, without doing it. "headroom reject VM" cancels a planned migration.

The agent decides as in its next
planning round, and asks some peers whether they could take a VM. It starts
no migration and records no decision. The peers are chosen at random, so the result
can differ from that of the next round.`,
		Example: "  headroom plan\n  headroom plan --json | jq .decision.considered",
		Args:    exactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return showHosts(cmd.Context(), c.env, (*api.Client).Plan, func(w *tabwriter.Writer, p api.Plan) {
				plannedTable(w, p.Planned)
				writeLines(w, p.Text)
				writeRow(w, learnedLine(p.Learned))
			})
		},
	}
}

func plannedTable(w *tabwriter.Writer, list []api.PlannedMove) {
	if len(list) == 0 {
		return
	}
	writeRow(w, "START", "VM", "TO", "CONTENTION", "PROBABILITY", "GAIN(core-s)", "COST(core-s)", "COPY")
	for _, m := range list {
		writeRow(w, words.Time(m.StartAt), m.VMName, words.OrAbsent(m.To), words.Time(m.ContentionAt), fmt.Sprintf("%.2f", m.Probability),
			fmt.Sprintf("%.0f", m.GainCS), fmt.Sprintf("%.2f", m.CostCS), words.Seconds(m.CopySeconds))
	}
	writeRow(w, "")
}
