package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
)

// modeCmd shows and sets the mode of the hosts.
type modeCmd struct{ *env }

func (c *modeCmd) newCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "mode [MODE]",
		Short: "Show or set whether the hosts advise, ask for approval, or migrate automatically",
		Long: `Show the mode, or set it to advise, approve or auto. With an operator certificate this
applies to all hosts, unless --on names one. Without a certificate it applies to this host.

The mode survives restarts. It overrides agent.mode until "headroom mode reset", or until
that setting is changed. A host with agent.lock_mode refuses it.

The command fails if a host refuses, is down or sleeps, and names it. The other hosts keep
the new mode. Hosts do not pass it on, so repeat the command for those that return or join.`,
		Example:   "  headroom mode\n  headroom mode auto\n  headroom mode advise --on hv3",
		Args:      cli.RangeArgs(0, 1),
		ValidArgs: []string{"advise", "approve", "auto", api.ModeReset},
		RunE: func(cmd *cobra.Command, args []string) error {
			request := (*api.Client).Mode
			if len(args) > 0 {
				if !slices.Contains(cmd.ValidArgs, args[0]) {
					return fmt.Errorf("%w: mode %.20q: give advise, approve, auto or reset", cli.ErrUsage, args[0])
				}
				request = func(client *api.Client, ctx context.Context) (api.Mode, error) { return client.SetMode(ctx, args[0]) }
			}

			setsAuto := slices.Contains(args, "auto")
			switch {
			case !c.isRoaming():
				return showHosts(cmd.Context(), c.env, request, func(w *tabwriter.Writer, m api.Mode) {
					c.writeMode(w, m)
					remindOfUnmarkedGuests(w, setsAuto)
				})
			case len(args) == 0:
				return showAllHosts(cmd.Context(), c.env, request, modesTable)
			}
			return c.setOnAllHosts(cmd.Context(), request, setsAuto)
		},
	}
}

func (c *modeCmd) setOnAllHosts(ctx context.Context, request hostRequest[api.Mode], setsAuto bool) error {
	results, err := gatherResults(ctx, c.env, request)
	if err != nil {
		return err
	}
	err = c.printResult(results, func(w *tabwriter.Writer) {
		modesTable(w, results)
		remindOfUnmarkedGuests(w, setsAuto)
	})
	for _, r := range results {
		if r.Result == nil {
			err = errors.Join(err, fmt.Errorf("the mode of %s is not set: %s", r.Host, r.Error))
		}
	}
	return err
}

func (c *modeCmd) writeMode(w *tabwriter.Writer, m api.Mode) {
	cli.WriteRow(w, fmt.Sprintf("The mode of %s is %s; its configuration file says %s.", c.findTarget(), m.Mode, m.Configured))
	if m.Lowered != nil {
		cli.WriteRow(w, "It was set to "+m.Lowered.Set+", but "+m.Lowered.Cause+".")
	}
	if m.Note != "" {
		cli.WriteRow(w, m.Note+".")
	}
	if c.remoteAccess == nil {
		cli.WriteRow(w, "To set the mode of all hosts, use an operator certificate.")
	}
	writeTerraformAdvice(w, m.Terraform)
}

func modesTable(w *tabwriter.Writer, results []hostResult[api.Mode]) {
	cli.WriteTable(w, listHostColumns(modeColumns).Tabulate(results, display.NoGaps))

	var notices []*api.TerraformNotice
	for _, r := range results {
		m := r.Result
		if m == nil {
			continue
		}

		notices = append(notices, m.Terraform)
		if m.Lowered != nil {
			cli.WriteRow(w, "The mode of "+r.Host+" is "+display.DescribeMode(m.Mode, m.Lowered)+".")
		}
	}

	noted := slices.IndexFunc(results, func(r hostResult[api.Mode]) bool { return r.Result != nil && r.Result.Note != "" })
	if noted >= 0 { // it is the same on all hosts
		cli.WriteRow(w, results[noted].Result.Note+".")
	}
	writeTerraformAdvice(w, notices...)
}

func remindOfUnmarkedGuests(w io.Writer, setsAuto bool) {
	if setsAuto {
		cli.WriteRow(w, api.TerraformHint)
	}
}

func writeTerraformAdvice(w io.Writer, notices ...*api.TerraformNotice) {
	if advice := api.AdviseOnTerraform(notices...); advice != "" {
		cli.WriteRow(w, advice)
	}
}

var modeColumns = display.Columns[api.Mode]{
	{Head: "MODE", Cell: func(m api.Mode) string { return m.Mode }},
	{Head: "CONFIGURED", Cell: func(m api.Mode) string { return m.Configured }},
	{Head: "LOCKED", Cell: func(m api.Mode) string { return yesNo(m.IsLocked) }},
}
