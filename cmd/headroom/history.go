package main

import (
	"cmp"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
	"headroom/internal/names"
	"headroom/internal/units"
)

// historyRows is about how many steps a table has unless --step is given.
const historyRows = 30

// historyCmd shows the history of a VM or a host, or lists all VMs by their consumption.
type historyCmd struct {
	*env
	since, until pastValue
	step         time.Duration
	host, sort   string
	csv          bool
	incidents    bool
}

func (c *historyCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "history [VM|HOST]",
		Short: "Show the CPU, CPU wait, memory, disk and network use of a VM or host over time",
		Long: `Show the CPU, CPU wait, memory, disk and network use of a VM or host over time.
Without a name, list the means of all VMs in the cluster.

A VM's history is gathered from all hosts on which it ran, and includes imported data.
It is kept for 90 days by default, also after the VM is gone. CPU wait is the time for
which a VM was ready to run and had no CPU, known elsewhere as CPU ready or steal time.
Lost time is the share of its time that a VM lost to contention; for a host, VM-seconds per second.

Each line has the means of one step, and the peak of the CPU wait. --csv and --json have
finer steps, and the peaks of all values.

--incidents lists the periods in which guests lost 5 % of their time or more, each with
its cause and headroom's response. It covers 7 days by default, and at most 31.`,
		Example: `  headroom history web1 --since 7d
  headroom history hv1 --since 'yesterday 13:00' --until 'yesterday 15:00'
  headroom history --incidents
  headroom history --sort lost --since 1h
  headroom history web1 --since 30d --step 1h --csv > web1.csv`,
		Args:              cli.RangeArgs(0, 1),
		ValidArgsFunction: c.completeArgument(c.vmNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			isList := len(args) == 0 && c.host == ""
			switch {
			case c.csv && c.json:
				return fmt.Errorf("%w: choose --csv or --json", cli.ErrUsage)
			case len(args) == 1 && (c.host != "" || args[0] == ""):
				return fmt.Errorf("%w: give the name of one VM or one host", cli.ErrUsage)
			case c.incidents:
				if err := refuseFlags(cmd, "incidents", "csv", "sort", "step"); err != nil {
					return err
				}
				return c.listIncidents(cmd.Context(), args)
			case isList && c.step != 0:
				return fmt.Errorf("%w: --step needs the name of a VM or host", cli.ErrUsage)
			case isList:
				return c.listConsumers(cmd.Context())
			case cmd.Flags().Changed("sort"):
				return fmt.Errorf("%w: --sort applies to the list of all VMs: leave out the name", cli.ErrUsage)
			}
			return c.showTimeline(cmd.Context(), args)
		},
	}
	f := cmd.Flags()
	f.Var(&c.since, "since", "start at this `time`, such as 7d or 'yesterday 13:00' (default: 24 hours before the end)")
	f.Var(&c.until, "until", "end at this `time` (default: now)")
	cli.AddDuration(f, &c.step, "step", 0, "show one line for this `time`, rounded up to a stored resolution; at most a day (default: by the period)")
	f.StringVar(&c.host, "host", "", "show this `host`, even if a VM has the same name")
	f.StringVar(&c.sort, "sort", display.SortKeys[0], "sort the list by `key`: "+names.Choices(display.SortKeys))
	f.BoolVar(&c.csv, "csv", false, "print CSV for a spreadsheet")
	f.BoolVar(&c.incidents, "incidents", false, "list the incidents of the cluster, or of the VM or host")
	return cmd
}

func (c *historyCmd) choosePeriod() api.Period {
	p := api.Period{To: cmp.Or(c.until.Time, time.Now()), Step: c.step}
	p.From = cmp.Or(c.since.Time, p.To.Add(-units.Day))
	if p.Step == 0 && !c.csv && !c.json {
		p.Step = max(0, min(p.To.Sub(p.From), time.Since(p.From))/historyRows)
	}
	return p
}

func (c *historyCmd) listConsumers(ctx context.Context) error {
	list, err := c.useClient().Consumers(ctx, c.choosePeriod())
	if err != nil {
		return err
	}
	guests := list.ListGuests()
	if c.on != "" {
		guests = slices.DeleteFunc(guests, func(vm api.Consumer) bool { return !slices.Contains(vm.Hosts, c.remoteAccess.host) })
	}
	if err := display.SortConsumers(guests, c.sort); err != nil {
		return err
	}
	list.SetGuests(guests)
	if c.csv {
		return c.printCSV(display.ListConsumerRecords(list.VMs), list.Missing)
	}
	return c.printResult(list, func(w *tabwriter.Writer) {
		cli.WriteRow(w, "Means of "+display.Guests(len(list.VMs), len(list.Containers))+", "+display.Period(list.From, list.To))
		c.writeGuestTables(w, display.TabulateConsumers(guests, display.DescribeMissing(list.Missing)))
	})
}

func (c *historyCmd) readTimeline(ctx context.Context, args []string) (api.Timeline, error) {
	client, period := c.useClient(), c.choosePeriod()
	if c.host != "" {
		return client.HostTimeline(ctx, c.host, period)
	}
	t, vmErr := client.VMTimeline(ctx, args[0], period)
	if !errors.Is(vmErr, api.ErrNotFound) {
		return t, vmErr
	}
	t, err := client.HostTimeline(ctx, args[0], period)
	if errors.Is(err, api.ErrNotFound) {
		return t, vmErr
	}
	return t, err
}

func (c *historyCmd) showTimeline(ctx context.Context, args []string) error {
	t, err := c.readTimeline(ctx, args)
	if err != nil {
		return err
	}
	if c.csv {
		if c.step != 0 && c.step.Seconds() != t.StepS {
			cli.WriteRow(c.errOut, "The step is "+display.Seconds(t.StepS)+", the closest one available.")
		}
		return c.printCSV(display.ListTimelineRecords(&t), t.Missing)
	}
	return c.printResult(t, func(w *tabwriter.Writer) {
		cli.WriteRow(w, fmt.Sprintf("%s (%g cores, %s), %s, in steps of %s\n", t.Name, t.Cores, units.FormatSize(t.MemoryMiB),
			display.Period(t.From, t.To), display.Seconds(t.StepS)))
		writeTimeline(w, &t)
		c.writeGuestTables(w, display.TabulateMigrations(t.Migrations, display.DescribeMissing(t.Missing)))
	})
}

// timelineRow is a step of a timeline.
type timelineRow struct {
	api.Segment
	index int
}

func writeTimeline(w *tabwriter.Writer, t *api.Timeline) {
	if len(t.Series) == 0 {
		cli.WriteRow(w, "No data is stored for this period.")
		return
	}

	t = display.WithoutEmptyLosses(t)

	var rows []timelineRow
	for i, step := range display.ListSteps(t) {
		rows = append(rows, timelineRow{step, i})
	}

	cli.WriteTable(w, listTimelineColumns(t).Tabulate(rows, display.GapsInVerdict))
}

func listTimelineColumns(t *api.Timeline) display.Columns[timelineRow] {
	formatTime := display.Minute
	if t.StepS < time.Minute.Seconds() {
		formatTime = func(at time.Time) string { return at.Local().Format(time.DateTime) }
	}

	columns := display.Columns[timelineRow]{
		{Head: "TIME", Cell: func(r timelineRow) string { return formatTime(r.From) }},
		{Head: "HOST", Cell: func(r timelineRow) string { return display.NameOrigin(r.Segment) }},
	}

	for _, s := range t.Series {
		style := display.StyleIn(t, s.Metric)
		columns = append(columns, display.Column[timelineRow]{
			Head: style.Column,
			Cell: func(r timelineRow) string { return display.IfKnown(api.KnownOrNil(s.Mean.At(r.index)), style.Format) },
		})

		if s.Metric == api.MetricCPUWait {
			columns = append(columns, display.Column[timelineRow]{
				Head: "PEAK-WAIT",
				Cell: func(r timelineRow) string { return display.OptionalCores(api.KnownOrNil(s.Peak.At(r.index))) },
			})
		}
	}

	return columns
}

// printCSV writes the records, and names missing hosts on the error stream.
func (e *env) printCSV(records [][]string, missing []api.SilentHost) error {
	cli.WriteGaps(e.errOut, display.DescribeMissing(missing))
	if err := csv.NewWriter(e.out).WriteAll(records); err != nil {
		return fmt.Errorf("write: %w", err)
	}
	return nil
}
