package main

import (
	"text/tabwriter"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/cmd/headroom/internal/words"
)

// auditCmd lists what operators ordered.
type auditCmd struct {
	*env
	list listFlags
}

func (c *auditCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "audit",
		Short: "List the orders that operators gave on this host",
		Long: `List the orders that operators gave on this host, newest first, also those that were
refused: migrate, drain, pause, approve and the like. Each host keeps its own.

USER owns the process that gave the order, and LOGIN is the user who had logged in, for
instance before sudo. Both come from the kernel.`,
		Example: "  headroom audit\n  headroom audit --since 720h --limit 0 --json",
		Args:    exactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			orders, err := c.useClient().Audit(cmd.Context(), c.list.query())
			if err != nil {
				return err
			}
			return c.printResult(orders, func(w *tabwriter.Writer) { auditTable(w, orders) })
		},
	}
	c.list.addTo(cmd)
	return cmd
}

func auditTable(w *tabwriter.Writer, orders []api.Order) {
	writeRow(w, "TIME", "USER", "LOGIN", "PROGRAM", "ORDER", "ON", "DETAILS", "REFUSED")
	for _, o := range orders {
		writeRow(w, words.Time(o.At), o.User, words.OrAbsent(o.LoginUser), words.OrAbsent(o.Program),
			o.Order, words.OrAbsent(o.Target), words.OrAbsent(string(o.Details)), words.OrAbsent(o.Error))
	}
}
