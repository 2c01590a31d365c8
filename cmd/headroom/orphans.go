package main

import (
	"cmp"
	"fmt"
	"os"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
)

// orphansCmd lists migrations that cannot end without the other host, and lets
// an operator end them.
type orphansCmd struct {
	*env
	evidence string
}

func (c *orphansCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "orphans",
		Short: "List migrations that are stuck because the other host is gone, and end them",
		Long: `List migrations that are stuck because the other host does not answer. This host alone
cannot know which of the two copies is the VM, so it waits. The migration ends by
itself when the other host or its agent comes back.

If the other host does not come back, and you know that it is powered off, end the
migration yourself:

  headroom orphans resume VM   run the VM on this host
  headroom orphans destroy VM  remove the copy on this host; a running VM is never
                               destroyed
  headroom orphans close VM    stop waiting for a host that is gone permanently

The text of --evidence says how you know. It goes to the journal and the log together
with your name, but nothing checks it. If the VM still runs on the other host, resume
makes it run twice, which damages its disks.`,
		Example: "  headroom orphans\n  headroom orphans resume web1 --evidence 'hv3 powered off by IPMI, 14:02'",
		Args:    cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			list, err := c.useClient().Orphans(cmd.Context())
			if err != nil {
				return err
			}
			return c.printResult(list, func(w *tabwriter.Writer) { orphansTable(w, list) })
		},
	}
	cmd.AddCommand(
		c.newForceCommand("resume", "Run the VM on this host"),
		c.newForceCommand("destroy", "Remove the copy on this host, which does not run"),
		c.newForceCommand("close", "Stop waiting for a host that is gone permanently"))
	return cmd
}

func (c *orphansCmd) newForceCommand(action, short string) *cobra.Command {
	cmd := &cobra.Command{
		Use:   action + " VM --evidence TEXT",
		Short: short,
		Args:  cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if c.evidence == "" {
				return fmt.Errorf("%w: say with --evidence how you know that the VM does not run on the other host", cli.ErrUsage)
			}
			r := api.OverrideRequest{Action: action, By: cmp.Or(c.useClient().Operator().Name, operatorName()), Evidence: c.evidence}
			if err := c.useClient().Override(cmd.Context(), args[0], r); err != nil {
				return err
			}
			return c.printResult(r, func(w *tabwriter.Writer) {
				cli.WriteRow(w, fmt.Sprintf("accepted: %s %s, requested by %s; %s", action, args[0], r.By,
					"watch it with "+c.findTarget().quoteCommand("orphans")+" and "+c.findTarget().quoteCommand("migrations")))
			})
		},
	}
	cmd.Flags().StringVar(&c.evidence, "evidence", "", "`text` that says how you know that the VM does not run on the other host")
	return cmd
}

// operatorName is the name for the journal: who called sudo, or else the user.
func operatorName() string {
	for _, key := range []string{"SUDO_USER", "USER", "LOGNAME"} {
		if name := os.Getenv(key); name != "" {
			return name
		}
	}
	return fmt.Sprintf("uid %d", os.Getuid())
}

var orphanColumns = display.Columns[api.Orphan]{
	{Head: "VM", Cell: func(o api.Orphan) string { return cmp.Or(o.Name, o.VM) }},
	{Head: "ROLE", Cell: func(o api.Orphan) string { return o.Role }},
	{Head: "PEER", Cell: func(o api.Orphan) string { return o.Peer }},
	{Head: "ATTEMPT", Cell: func(o api.Orphan) string { return fmt.Sprint(o.Attempt) }},
	{Head: "STATE", Cell: func(o api.Orphan) string { return o.State }},
	{Head: "VM-STATE", Cell: func(o api.Orphan) string { return display.OrAbsent(o.LocalState) }},
	{Head: "WAITING", Cell: func(o api.Orphan) string { return display.Seconds(o.WaitsS) }},
	{Head: "ADVICE", Cell: func(o api.Orphan) string { return o.Advice }},
}

func orphansTable(w *tabwriter.Writer, list []api.Orphan) {
	cli.WriteTable(w, orphanColumns.Tabulate(list, display.NoGaps))
}
