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
	"headroom/planner/negotiate"
)

// migrationsCmd lists migrations.
type migrationsCmd struct {
	*env
	list listFlags
}

func (c *migrationsCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "migrations",
		Short: "List the migrations from and to this host",
		Long: `List the migrations from and to this host, newest first, including running ones. With an
operator certificate and without --on, list those of all hosts.

COPY is how long the copy took, and DOWNTIME how long the VM was paused. REASON says why
the VM migrated, or why its migration failed. With --verbose, LEAD is how long
before the expected contention the migration completed.`,
		Example: "  headroom migrations\n  headroom migrations --vm web1\n  headroom migrations --since 720h --limit 0 --json",
		Args:    cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if c.isRoaming() {
				return c.listAll(cmd.Context())
			}
			list, err := c.useClient().Migrations(cmd.Context(), c.list.query())
			if err != nil {
				return err
			}
			return c.printResult(list, func(w *tabwriter.Writer) { c.writeTable(w, list) })
		},
	}
	c.list.addTo(cmd)
	return cmd
}

// listAll lists each migration once: as its source has recorded it, or else as its destination has.
func (c *migrationsCmd) listAll(ctx context.Context) error {
	q := c.list.query()
	results, err := gatherResults(ctx, c.env, func(client *api.Client, ctx context.Context) ([]api.Migration, error) {
		return client.Migrations(ctx, q)
	})
	if err != nil {
		return err
	}
	identify := func(m api.Migration) string { return fmt.Sprintln(m.VM, m.From, m.To, m.Attempt) }
	hasSource := map[string]bool{}
	list := []api.Migration{}
	for _, m := range allItems(results) {
		list = append(list, m)
		if m.Role == "source" {
			hasSource[identify(m)] = true
		}
	}
	list = slices.DeleteFunc(list, func(m api.Migration) bool { return m.Role != "source" && hasSource[identify(m)] })
	list = keepNewest(list, q.Limit, func(m api.Migration) time.Time { return m.Started })
	return errors.Join(checkAllAnswered(results), c.printResult(list, func(w *tabwriter.Writer) { c.writeTable(w, list) }))
}

func (c *migrationsCmd) writeTable(w *tabwriter.Writer, list []api.Migration) {
	ids := c.findVMIDs()
	columns := display.Columns[api.Migration]{
		{Head: "STARTED", Cell: func(m api.Migration) string { return display.Time(m.Started) }},
		{Head: "VM", Cell: func(m api.Migration) string { return ids.Label(m.VM, cmp.Or(m.VMName, m.VM)) }},
		{Head: "FROM", Cell: func(m api.Migration) string { return m.From }},
		{Head: "TO", Cell: func(m api.Migration) string { return m.To }},
		{Head: "ROLE", Cell: func(m api.Migration) string { return m.Role }, IsDetail: true},
		{Head: "ATTEMPT", Cell: func(m api.Migration) string { return itoa(int(m.Attempt)) }, IsDetail: true},
		{Head: "STATE", Cell: migrationState},
		{Head: "COPY(s)", Cell: func(m api.Migration) string { return display.Optional(m.CopyS, "%.2f") }},
		{Head: "DOWNTIME(ms)", Cell: func(m api.Migration) string { return display.Optional(m.BlackoutMS, "%.0f") }},
		{
			Head:     "LEAD(s)",
			Cell:     func(m api.Migration) string { return display.Optional(m.LeadS, "%.1f") },
			IsDetail: true,
		},
		{Head: "CAUSE", Cell: describeCause, IsDetail: true},
		{Head: "REASON", Cell: func(m api.Migration) string { return display.OrAbsent(c.describeReason(&m)) }},
	}

	cli.WriteTable(w, columns.Select(c.verbose).Tabulate(list, display.GapsInVerdict))
}

// describeReason says why a VM migrated, or why its migration failed or waits.
func (c *migrationsCmd) describeReason(m *api.Migration) string {
	why := display.DescribeCause(m, time.Now())
	switch {
	case m.Ended != nil && !hasSucceeded(m):
		return m.Reason
	case m.Ended == nil || c.verbose:
		return display.JoinNotes(why, m.Reason)
	case m.Role != "source":
		return cmp.Or(why, "recorded on "+m.From)
	}
	return cmp.Or(why, display.NamePurpose(m.Purpose))
}

func hasSucceeded(m *api.Migration) bool {
	return m.Outcome == "moved" || m.Outcome == string(negotiate.DestOwned)
}

// describeCause says who started a migration, and for what if the record has that.
func describeCause(m api.Migration) string {
	if m.Purpose == "" {
		return m.Cause
	}
	return m.Cause + "/" + string(m.Purpose)
}

// migrationState is how far a migration is, or how it ended.
func migrationState(m api.Migration) string {
	switch {
	case m.Cancelled:
		return "cancelled"
	case m.Outcome != "":
		return m.Outcome
	case m.ProgressPercent != nil:
		return m.Phase + display.Optional(m.ProgressPercent, " %.0f %%")
	}
	return m.Phase
}
