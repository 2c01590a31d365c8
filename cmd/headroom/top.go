package main

import (
	"fmt"
	"os"

	"github.com/mattn/go-isatty"
	"github.com/spf13/cobra"

	"headroom/cmd/headroom/internal/top"
)

// topCmd shows the cluster in the terminal.
type topCmd struct {
	*env
	readOnly bool
}

func (c *topCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "top",
		Short: "Show the cluster in this terminal, and update it",
		Long: `Show the cluster in this terminal until you press q: what is coming, all hosts, VMs,
migrations and decisions. It updates itself every two seconds.

Keys move VMs, answer decisions, drain a host and pause the cluster. A question comes
first. Press ? for the list of keys. Orders for a host are given on that host, or with an
operator's certificate for all hosts. With --read-only there are none.

Colours follow the environment variable NO_COLOR.`,
		Example: "  headroom top\n  headroom top --read-only",
		Args:    exactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if c.json || !isatty.IsTerminal(os.Stdout.Fd()) || !isatty.IsTerminal(os.Stdin.Fd()) {
				return fmt.Errorf("%w: headroom top needs a terminal; `headroom cluster` prints the same once, also as JSON", errUsage)
			}
			client := c.useClient()
			if _, err := client.Status(cmd.Context()); err != nil {
				return err
			}
			return top.Run(cmd.Context(), client, c.readOnly || !client.MayOrder())
		},
	}
	cmd.Flags().BoolVar(&c.readOnly, "read-only", false, "only show, and give no orders")
	return cmd
}
