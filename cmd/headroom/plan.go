package main

import (
	"context"
	"errors"
	"fmt"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/cmd/headroom/internal/cli"
	"headroom/cmd/headroom/internal/text/clustertext"
	"headroom/cmd/headroom/internal/text/display"
	"headroom/cmd/headroom/internal/text/historytext"
)

// planCmd shows what a host would decide now, and the plan of the cluster.
type planCmd struct {
	*env
	onlyCluster bool
}

func (c *planCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "plan",
		Short: "Show the migrations that the cluster needs, and each host's load before and after",
		Long: `Show the cluster's plan: the migrations that mode auto would make, with their cost and each
host's load before and after. It starts nothing. Every host shows the same plan for as long
as its steps are valid. "headroom approve --plan ID" applies it, and "headroom reject VM"
keeps a VM out of it.

Without --cluster, a dry run of the host's own planning round comes first, with its reasons.
--json then prints only that part.`,
		Example: "  headroom plan --cluster\n  headroom plan --json | jq .decision.considered",
		Args:    cli.ExactArgs(0),
		RunE:    func(cmd *cobra.Command, _ []string) error { return c.showPlans(cmd.Context()) },
	}
	cmd.Flags().BoolVar(&c.onlyCluster, "cluster", false, "show only the plan of the cluster")
	return cmd
}

func (c *planCmd) showPlans(ctx context.Context) error {
	if c.json && !c.onlyCluster {
		return showHosts(ctx, c.env, (*api.Client).Plan, writeHostPlan)
	}
	plan, err := c.useClient().ClusterPlan(ctx)
	if errors.Is(err, api.ErrNotFound) {
		err = fmt.Errorf("%w: the answering agent is too old to plan for the cluster: upgrade it", api.ErrConflict)
	}
	if c.onlyCluster && err != nil {
		return err
	}
	if c.onlyCluster {
		return c.printResult(plan, func(w *tabwriter.Writer) { writeClusterPlan(w, &plan) })
	}
	errHosts := showHosts(ctx, c.env, (*api.Client).Plan, writeHostPlan)
	if err != nil {
		if errHosts == nil {
			cli.WriteRow(c.errOut, "The cluster's plan is missing: "+err.Error())
		}
		return errHosts
	}
	return errors.Join(errHosts, c.printResult(plan, func(w *tabwriter.Writer) {
		cli.WriteRow(w)
		writeClusterPlan(w, &plan)
	}))
}

func writeClusterPlan(w *tabwriter.Writer, p *api.ClusterPlan) {
	plan := historytext.DescribePlan(p)
	cli.WriteRow(w, plan.Summary)
	writeTables(w, plan.Steps, plan.Hosts)
	if len(plan.Notes) > 0 {
		cli.WriteRow(w)
		writeLines(w, plan.Notes)
	}
	if plan.HowToApply != "" {
		cli.WriteRow(w)
		cli.WriteRow(w, plan.HowToApply)
	}
}

func writeHostPlan(w *tabwriter.Writer, p api.Plan) {
	writeLines(w, clustertext.ListReasons(&p.Decision, nil))
	plannedTable(w, p.Planned)
	writeLines(w, p.Text)
	cli.WriteRow(w, learnedLine(p.Learned))
}

func plannedTable(w *tabwriter.Writer, list []api.PlannedMove) {
	if len(list) == 0 {
		return
	}
	cli.WriteRow(w, "START", "VM", "TO", "CONTENTION", "PROBABILITY", "GAIN(core-s)", "COST(core-s)", "COPY")
	for _, m := range list {
		cli.WriteRow(w, display.Time(m.StartAt), m.VMName, display.OrAbsent(m.To), display.Time(m.ContentionAt), fmt.Sprintf("%.2f", m.Probability),
			fmt.Sprintf("%.0f", m.GainCS), fmt.Sprintf("%.2f", m.CostCS), display.Seconds(m.CopySeconds))
	}
	cli.WriteRow(w, "")
}
