package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
	"headroom/cmd/headroom/install"
	"headroom/cmd/headroom/recovery"
	"headroom/internal/names"
)

func (c *healthCmd) addStatementFlags(cmd *cobra.Command) {
	flags, s := cmd.Flags(), &c.statement

	flags.StringVar(&s.Host, "powered-off", "",
		"state that this unreachable `host` is powered off and stays so, and show how to restart its guests")
	flags.BoolVar(&s.AcceptsDataLoss, "accept-data-loss", false,
		"with --powered-off, also print the commands for guests that would start from a replica")
	flags.BoolVar(&s.AcceptsTerraform, "accept-terraform", false,
		"with --powered-off, also print the commands for guests that are held for Terraform")
	flags.BoolVar(
		&s.Force,
		"force",
		false,
		"with --powered-off, suspend anti-affinity for the guests that find no other host",
	)
	flags.BoolVar(
		&c.restarts,
		"restart",
		false,
		"with --powered-off, run the commands over ssh, and wait until the guests run",
	)
	flags.StringVar(
		&c.sshUser,
		"ssh-user",
		"root",
		"log in for --restart as this `user`; any other than root needs sudo without a password",
	)
}

func hasStatement(cmd *cobra.Command) bool {
	return slices.ContainsFunc(
		[]string{"powered-off", "accept-data-loss", "accept-terraform", "force", "restart", "ssh-user"},
		cmd.Flags().Changed,
	)
}

func (c *healthCmd) statePoweredOff(cmd *cobra.Command) (err error) {
	if c.statement.Host == "" || c.sendsTest || c.acknowledges || c.silence.isGiven(cmd) {
		return fmt.Errorf("%w: give --powered-off with the name of a host, and no other action", cli.ErrUsage)
	}

	if c.statement.Host, err = c.findHost(cmd.Context(), c.statement.Host); err != nil {
		return err
	}

	if install.CheckTarget(c.sshUser+"@host") != nil {
		return fmt.Errorf("%w: --ssh-user needs the name of a user", cli.ErrUsage)
	}

	stated := recovery.Statement{Host: c.statement.Host, At: time.Now()}

	plan, err := c.useClient().StatePoweredOff(cmd.Context(), c.statement)
	if err != nil {
		return err
	}

	if c.restarts {
		return c.restartGuests(cmd.Context(), stated, plan)
	}

	return c.printResult(plan, func(w *tabwriter.Writer) { writeRestartPlan(w, &plan) })
}

// restartOutcome is the output of --restart.
type restartOutcome struct {
	api.RestartPlan

	Results []recovery.Result `json:"results"`
}

// restartGuests fails unless all guests of the failed host run afterwards.
func (c *healthCmd) restartGuests(ctx context.Context, stated recovery.Statement, plan api.RestartPlan) (err error) {
	if len(plan.Commands) > 0 && plan.Restarts == nil {
		return fmt.Errorf(
			"%w: this agent only prints the commands: upgrade it, or leave out --restart",
			api.ErrConflict,
		)
	}

	outcome := restartOutcome{RestartPlan: plan, Results: []recovery.Result{}}
	outcome.Commands = []string{}

	if plan.Restarts != nil {
		outcome.Results, err = c.newRunner(stated).Run(ctx, *plan.Restarts)
	}

	if err != nil && outcome.Results == nil {
		return err
	}

	down := outcome.markRecovered()
	if len(down) == 0 {
		outcome.Notes = nil // they say what a guest needs before it starts
	}

	if err := c.printResult(
		outcome,
		func(w *tabwriter.Writer) { writeRestartPlan(w, &outcome.RestartPlan) },
	); err != nil {
		return err
	}

	if err == nil && len(down) > 0 {
		err = fmt.Errorf("%w: these guests do not run: %s", api.ErrConflict, names.ListFew(down))
	}

	return err
}

func (c *healthCmd) newRunner(stated recovery.Statement) recovery.Runner {
	return recovery.Runner{
		Statement: stated,
		RunAsRoot: func(ctx context.Context, node, script string, out io.Writer) error {
			return runAsRoot(ctx, c.sshUser, node, script, out)
		},
		Report: func(r recovery.Result) {
			cli.WriteRow(c.errOut, r.Name+" on "+r.Node+": "+cmp.Or(r.Error, "running"))
		},
	}
}

// markRecovered puts the results into the table of guests, and names those that are not recovered.
func (o *restartOutcome) markRecovered() (down []string) {
	for i := range o.Failure.Guests {
		g := &o.Failure.Guests[i]

		k := slices.IndexFunc(o.Results, func(r recovery.Result) bool { return r.VMID == names.FindVMID(g.Reference) })
		if k >= 0 && o.Results[k].Error == "" {
			*g = api.GuestFate{VM: g.VM, Name: g.Name, Reference: g.Reference, State: api.GuestRecovered, Host: g.Host}
		} else if k >= 0 {
			g.Fate, g.Host, g.Reason = api.FateStranded, "", o.Results[k].Error
		}

		if g.State != api.GuestRecovered {
			down = append(down, g.Name)
		}
	}

	return down
}

func writeRestartPlan(w io.Writer, plan *api.RestartPlan) {
	f := &plan.Failure
	cli.WriteRow(w, f.Host+" counts as powered off until it returns. Keep it off while you restart its guests.")

	if f.AreGuestsUnknown {
		cli.WriteRow(w, "It is not known which guests it has.")
	}

	writeTables(w, display.TabulateFailure(*f))

	if len(plan.Notes) > 0 {
		cli.WriteRow(w)
		writeNotes(w, plan.Notes)
	}

	if len(plan.Commands) > 0 {
		validUntil := display.Time(plan.ValidUntil)

		cli.WriteRow(w, "\nAdd --restart, or run this as root on any surviving node, before "+validUntil+":\n")
		writeNotes(w, plan.Commands)
	}
}

// writeFailures lists the guests of the unreachable hosts.
func writeFailures(w io.Writer, failures []api.HostFailure) {
	for _, f := range failures {
		writeTables(w, display.TabulateFailure(f))
	}
}
