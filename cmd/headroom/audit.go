package main

import (
	"context"
	"errors"
	"fmt"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/cmd/headroom/internal/cli"
	"headroom/cmd/headroom/internal/text/display"
)

// auditCmd lists what operators ordered.
type auditCmd struct {
	*env
	list listFlags
}

func (c *auditCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "audit",
		Short: "Show the audit log of operators' commands on this host",
		Long: `List the commands that operators ran on this host, such as migrate, drain, pause and
approve, newest first. Refused commands are included. Each host keeps its own audit log.

USER owns the process that sent the command, and LOGIN is the user who had logged in, for
instance before sudo. Both come from the kernel. For an operator on another machine, USER is
the name in the certificate and FROM the address. Without --on such an operator gets the
logs of all hosts; the command fails if one does not answer.`,
		Example: "  headroom audit\n  headroom audit --since 720h --limit 0 --json",
		Args:    cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if c.isRoaming() {
				return c.listAll(cmd.Context())
			}
			commands, err := c.useClient().Audit(cmd.Context(), c.list.query())
			if err != nil {
				return err
			}
			return c.printResult(commands, func(w *tabwriter.Writer) { auditTable(w, commands) })
		},
	}
	c.list.addTo(cmd)
	return cmd
}

// hostCommand is an order, and the host that has got it.
type hostCommand struct {
	Host string `json:"host"`
	api.Order
}

// listAll prints the orders of the hosts that answer, and fails if there are others.
func (c *auditCmd) listAll(ctx context.Context) error {
	q := c.list.query()
	answers, err := askEachHost(ctx, c.env, func(ctx context.Context, client *api.Client) ([]api.Order, error) { return client.Audit(ctx, q) })
	if err != nil {
		return err
	}
	commands := []hostCommand{}
	var missing error
	for _, a := range answers {
		for _, o := range a.Value {
			commands = append(commands, hostCommand{a.Name, o})
		}
		if a.Err != nil {
			missing = errors.Join(missing, fmt.Errorf("the audit log of %s is missing: %w", a.Name, a.Err))
		}
	}
	commands = keepNewest(commands, q.Limit, func(o hostCommand) time.Time { return o.At })
	return errors.Join(missing, c.printResult(commands, func(w *tabwriter.Writer) {
		cli.WriteRow(w, append([]string{"HOST"}, auditColumns...)...)
		for _, o := range commands {
			cli.WriteRow(w, append([]string{o.Host}, listAuditCells(o.Order)...)...)
		}
	}))
}

var auditColumns = []string{"TIME", "USER", "LOGIN", "PROGRAM", "FROM", "COMMAND", "ON", "DETAILS", "REFUSED"}

func auditTable(w *tabwriter.Writer, commands []api.Order) {
	cli.WriteRow(w, auditColumns...)
	for _, o := range commands {
		cli.WriteRow(w, listAuditCells(o)...)
	}
}

func listAuditCells(o api.Order) []string {
	return []string{display.Time(o.At), o.User, display.OrAbsent(o.LoginUser), display.OrAbsent(o.Program), display.OrAbsent(o.From),
		o.Order, display.OrAbsent(o.Target), display.OrAbsent(string(o.Details)), display.OrAbsent(o.Error)}
}
