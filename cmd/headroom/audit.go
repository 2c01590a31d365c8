package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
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

USER owns the process that sent the command. "ann as root" had logged in as ann, for
instance before sudo. Both come from the kernel. For an operator on another machine, USER is
the name in the certificate, with the address. Without --on such an operator gets the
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
			return c.printResult(commands, func(w *tabwriter.Writer) { c.writeTable(w, commands) })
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
		host := display.Columns[hostCommand]{{Head: "HOST", Cell: func(o hostCommand) string { return o.Host }}}
		others := display.Embed(func(o hostCommand) *api.Order { return &o.Order }, c.listColumns()...)
		cli.WriteTable(w, append(host, others...).Tabulate(commands, display.GapsInVerdict))
	}))
}

func (c *auditCmd) writeTable(w *tabwriter.Writer, commands []api.Order) {
	cli.WriteTable(w, c.listColumns().Tabulate(commands, display.NoGaps))
}

func (c *auditCmd) listColumns() display.Columns[api.Order] {
	if c.verbose {
		return display.Columns[api.Order]{
			{Head: "TIME", Cell: func(o api.Order) string { return display.Time(o.At) }},
			{Head: "USER", Cell: func(o api.Order) string { return o.User }},
			{Head: "LOGIN", Cell: func(o api.Order) string { return display.OrAbsent(o.LoginUser) }},
			{Head: "PROGRAM", Cell: func(o api.Order) string { return display.OrAbsent(o.Program) }},
			{Head: "FROM", Cell: func(o api.Order) string { return display.OrAbsent(o.From) }},
			{Head: "COMMAND", Cell: func(o api.Order) string { return o.Order }},
			{Head: "ON", Cell: func(o api.Order) string { return display.OrAbsent(o.Target) }},
			{Head: "DETAILS", Cell: func(o api.Order) string { return display.OrAbsent(string(o.Details)) }},
			{Head: "REFUSED", Cell: func(o api.Order) string { return display.OrAbsent(o.Error) }},
		}
	}

	return display.Columns[api.Order]{
		{Head: "TIME", Cell: func(o api.Order) string { return display.Time(o.At) }},
		{Head: "USER", Cell: describeUser},
		{Head: "COMMAND", Cell: describeCommandRun},
	}
}

func describeUser(o api.Order) string {
	user := o.User
	if o.LoginUser != "" {
		user = o.LoginUser + " as " + user
	}

	if o.From != "" {
		user += " from " + o.From
	}

	return user
}

// describeCommandRun returns an entry of the audit log as in "drain (reason new disks, with disks)".
func describeCommandRun(o api.Order) string {
	const maxArgumentRunes = 100
	text := strings.TrimSpace(o.Order + " " + o.Target)
	arguments := []rune(describeArguments(o.Details))
	if len(arguments) > maxArgumentRunes {
		arguments = append(arguments[:maxArgumentRunes], '…')
	}
	if len(arguments) > 0 {
		text += " (" + string(arguments) + ")"
	}
	if o.Error != "" {
		text += " was refused: " + o.Error
	}
	return text
}

// describeArguments puts a JSON value into words. It omits what is not set, and gives a host or a VM by its name.
func describeArguments(value json.RawMessage) string {
	var text string
	var list []json.RawMessage
	var fields map[string]json.RawMessage
	var parts []string
	switch {
	case json.Unmarshal(value, &text) == nil:
		return text
	case json.Unmarshal(value, &list) == nil:
		for _, item := range list {
			parts = append(parts, describeArguments(item))
		}
		return strings.Join(parts, " and ")
	case json.Unmarshal(value, &fields) != nil:
		return string(value)
	case len(fields) == 2 && fields["id"] != nil && fields["name"] != nil:
		return describeArguments(fields["name"])
	}
	if name := describeArguments(fields["name"]); name != "" {
		parts = append(parts, name)
		delete(fields, "name")
	}
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		name := strings.ReplaceAll(key, "_", " ")
		switch text := describeArguments(fields[key]); text {
		case "", "0", "false", time.Time{}.Format(time.RFC3339):
		case "true":
			parts = append(parts, name)
		default:
			parts = append(parts, name+" "+text)
		}
	}
	return strings.Join(parts, ", ")
}
