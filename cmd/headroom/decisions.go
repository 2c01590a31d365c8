package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
)

// decisionsCmd lists decisions, or shows one of them with all details.
type decisionsCmd struct {
	*env
	list listFlags
}

func (c *decisionsCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "decisions [ID]",
		Short: "List the latest decisions, or show one with all details",
		Long: `List the latest decisions, or show one with all details. The agent decides in each
planning round whether a VM should move. Rounds with the same result are one line.

Actions:
  stay           no VM has to move
  move           a VM moves
  advise         a VM should move, but mode advise or quiet hours leave that to you
  wait-approval  a VM should move and waits for ` + "`headroom approve`" + `
  stuck          a VM should move, but no host has capacity for it
  frozen         the agent may not move VMs; the reason says why`,
		Example: `  headroom decisions
  headroom decisions --vm web1 --since 24h
  headroom decisions 1789041600000000000`,
		Args: cli.RangeArgs(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				d, err := c.useClient().Decision(cmd.Context(), args[0])
				if err != nil {
					return err
				}
				return c.printResult(d, func(w *tabwriter.Writer) { decisionTable(w, d) })
			}
			if c.isRoaming() {
				return c.listAll(cmd.Context())
			}
			list, err := c.useClient().Decisions(cmd.Context(), c.list.query())
			if err != nil {
				return err
			}
			return c.printResult(list, func(w *tabwriter.Writer) { decisionsTable(w, list, c.findVMIDs()) })
		},
	}
	c.list.addTo(cmd)
	return cmd
}

// hostDecision is a decision, and the host that has made it.
type hostDecision struct {
	Host string `json:"host"`
	api.Decision
}

func (c *decisionsCmd) listAll(ctx context.Context) error {
	q := c.list.query()
	results, err := gatherResults(ctx, c.env, func(client *api.Client, ctx context.Context) ([]api.Decision, error) { return client.Decisions(ctx, q) })
	if err != nil {
		return err
	}
	list := []hostDecision{}
	for host, decision := range allItems(results) {
		list = append(list, hostDecision{host, decision})
	}
	list = keepNewest(list, q.Limit, func(d hostDecision) time.Time { return d.LastAt })
	return errors.Join(checkAllAnswered(results), c.printResult(list, func(w *tabwriter.Writer) {
		findDecision := func(d hostDecision) *api.Decision { return &d.Decision }
		columns := display.Columns[hostDecision]{{Head: "HOST", Cell: func(d hostDecision) string { return d.Host }}}
		columns = append(columns, display.Embed(findDecision, listDecisionColumns(c.findVMIDs())...)...)
		cli.WriteTable(w, columns.Tabulate(list, display.GapsInVerdict))
	}))
}

func listDecisionColumns(ids display.VMIDs) display.Columns[api.Decision] {
	return display.Columns[api.Decision]{
		{Head: "TIME", Cell: func(d api.Decision) string { return display.Time(d.LastAt) }},
		{Head: "ID", Cell: func(d api.Decision) string { return d.ID }},
		{Head: "ACTION", Cell: func(d api.Decision) string { return d.Action }},
		{Head: "VM", Cell: func(d api.Decision) string { return display.OrAbsent(ids.Label(d.VM, d.VMName)) }},
		{Head: "TO", Cell: func(d api.Decision) string { return display.OrAbsent(d.To) }},
		{Head: "GAIN(core-s)", Cell: func(d api.Decision) string { return display.Optional(d.GainCS, "%.2f") }},
		{Head: "COST(core-s)", Cell: func(d api.Decision) string { return display.Optional(d.CostCS, "%.2f") }},
		{Head: "ROUNDS", Cell: func(d api.Decision) string { return itoa(d.Repeats + 1) }},
		{Head: "REASON", Cell: func(d api.Decision) string { return d.Reason }},
	}
}

func decisionsTable(w *tabwriter.Writer, list []api.Decision, ids display.VMIDs) {
	cli.WriteTable(w, listDecisionColumns(ids).Tabulate(list, display.NoGaps))
}

func decisionTable(w *tabwriter.Writer, d api.Decision) {
	cli.WriteRow(w, "Decision:", d.ID)
	cli.WriteRow(w, "Time:", display.Time(d.At))
	if d.Repeats > 0 {
		cli.WriteRow(w, "Repeated:", fmt.Sprintf("in %d more rounds, last at %s", d.Repeats, display.Time(d.LastAt)))
	}
	cli.WriteRow(w, "Action:", d.Action)
	cli.WriteRow(w, "VM:", display.OrAbsent(d.VMName))
	if d.To != "" {
		cli.WriteRow(w, "Hosts:", d.From+" -> "+d.To)
	}
	cli.WriteRow(w, "Reason:", d.Reason)
	cli.WriteRow(w, "Contention expected at:", display.OptionalTime(d.ContentionAt))
	cli.WriteRow(w, "Gain:", display.Optional(d.GainCS, "%.3f core-seconds"))
	cli.WriteRow(w, "Cost:", display.Optional(d.CostCS, "%.3f core-seconds"))
	cli.WriteRow(w, "Expected:", display.OrAbsent(d.Counterfactual))
	if d.ExpiresAt != nil {
		answer := cmp.Or(d.Answer, "answer with `headroom approve "+d.ID+"` or `headroom reject "+d.ID+"`")
		cli.WriteRow(w, "Waits for approval until:", display.Time(*d.ExpiresAt)+"; "+answer)
	}
	cli.WriteRow(w, "Outcome:", display.OrAbsent(d.Outcome))
	if len(d.Considered) == 0 {
		return
	}
	cli.WriteRow(w)
	consideredTable(w, d.Considered)
}

var consideredColumns = display.Columns[api.Considered]{
	{Head: "VM", Cell: func(o api.Considered) string { return display.OrAbsent(o.VM) }},
	{Head: "HOST", Cell: func(o api.Considered) string { return display.OrAbsent(o.Host) }},
	{Head: "CHOSEN", Cell: func(o api.Considered) string { return yesNo(o.Chosen) }},
	{Head: "GAIN(core-s)", Cell: func(o api.Considered) string { return display.Optional(o.GainCS, "%.3f") }},
	{Head: "COST(core-s)", Cell: func(o api.Considered) string { return display.Optional(o.CostCS, "%.3f") }},
	{Head: "REASON", Cell: func(o api.Considered) string { return o.Reason }},
}

// consideredTable lists the VMs and hosts that a decision compared. The terms of
// a cost are on the lines below it.
func consideredTable(w *tabwriter.Writer, list []api.Considered) {
	t := consideredColumns.Tabulate(list, display.NoGaps)

	for i, o := range slices.Backward(list) {
		for _, term := range slices.Backward(o.Terms) {
			t.ContinueRow(i, fmt.Sprintf("%.3f", term.CoreSeconds), term.Name+" "+term.Detail)
		}
	}

	cli.WriteTable(w, t)
}
