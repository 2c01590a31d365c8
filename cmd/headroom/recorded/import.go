package recorded

import (
	"context"
	"fmt"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/agent/history"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
	"headroom/internal/names"
)

// importCmd adds what other programs measured to the history of the VMs.
type importCmd struct {
	*env
	source     demandSource
	signal, vm string
	dryRun     bool
}

const importLong = `Import usage history for your VMs, so that day-ahead forecasts are available
immediately. Otherwise the agent needs several days to detect daily patterns. The
agent's own measurements are never overwritten, and an import is safe to repeat.

` + tableHelp + `

` + filesHelp + `

The simplest file has a timestamp, a VM name or UUID, and the CPU usage in cores:

  time,vm,cores
  2026-12-01T03:00:00Z,web1,1.75

With --prometheus, the query must return one series per VM, with the VM's name, UUID or
systemd scope in the label domain, vm, name or id. The default query works with the
common libvirt exporters; see --query for other presets.

Values that exceed a VM's size are skipped and counted, unless they suggest a wrong unit.
With an operator certificate, one command serves all hosts. Otherwise VMs on other
hosts are ignored, so run the command on each host.`

func (c *importCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "import [FILE...]",
		Short: "Import the usage history of VMs from Prometheus or a file",
		Long:  importLong,
		Example: `  headroom import --prometheus http://prometheus:9090 --dry-run
  headroom import grafana.csv --timezone Europe/Berlin
  headroom import rrddata.json --vm web1`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 && c.source.prometheus.URL == "" {
				return fmt.Errorf("%w: specify FILE or --prometheus URL", cli.ErrUsage)
			}
			if err := c.source.checkFlags(args, maxCPUImport); err != nil {
				return err
			}
			return c.run(cmd.Context(), args)
		},
	}
	f := cmd.Flags()
	c.source.addFlags(f)
	f.StringVar(&c.signal, "signal", "cpu_used", "`name` of the signal to import, such as rss in MiB or net_rx in bytes per second")
	f.StringVar(&c.vm, "vm", "", "import only this `VM`; a single series is assigned to it regardless of its name")
	f.BoolVar(&c.dryRun, "dry-run", false, "only show what would be imported")
	return cmd
}

func parseSignal(name string) (history.Signal, error) {
	if name = strings.ReplaceAll(strings.ToLower(name), "-", "_"); name == "cpu" {
		return history.CPUUsed, nil
	}
	signal, err := history.ParseSignal(name)
	if err != nil {
		var known []string
		for _, s := range history.Signals() {
			known = append(known, s.String())
		}
		return 0, fmt.Errorf("%w: --signal %.40q is unknown%s", cli.ErrUsage, name, names.Advise(name, known))
	}
	return signal, nil
}

// collectValues reads the values of some VMs. It returns sentences that say how.
func (c *importCmd) collectValues(ctx context.Context, args []string, history *historyDemand) ([]importedVM, []string, error) {
	if c.vm != "" {
		found := history.findVMs(c.vm)
		if len(found) != 1 {
			return nil, nil, fmt.Errorf("VM %q: %w on %s; `headroom vms` lists them", c.vm, api.ErrNotFound, history.describeScope())
		}
		history.vms, history.isOnlyVM = history.vms[found[0]:found[0]+1], true
	}
	selectSignal(&c.source.table, history.signal)
	c.source.table.IsVM = func(name string) bool { return len(history.findVMs(name)) > 0 }
	notes, err := c.source.read(ctx, args, history.now, history.add)
	if err != nil {
		return nil, nil, err
	}
	list, more, err := history.list()
	return list, append(notes, more...), err
}

// run reads everything before it sends anything, so that a mistake changes nothing.
func (c *importCmd) run(ctx context.Context, args []string) error {
	signal, err := parseSignal(c.signal)
	if err != nil {
		return err
	}
	if err := (api.ImportedHistory{Signal: signal.String()}).Validate(); err != nil {
		return err
	}
	vms, agents, err := c.listVMs(ctx)
	if err != nil {
		return err
	}
	history := newHistoryDemand(vms, signal, time.Now())
	history.hasAllHosts = c.session.CoversAllHosts()
	var list []importedVM
	err = cli.RunUntilInterrupted(ctx, func() (err error) {
		var notes []string
		list, notes, err = c.collectValues(ctx, args, history)
		c.printNotes(notes)
		return err
	})
	if err == nil && history.units.AssumesCores() {
		err = c.checkAgainstMeasurements(ctx, list)
	}
	if err != nil {
		return fmt.Errorf("nothing was imported: %w", err)
	}
	if !c.dryRun {
		for _, v := range list {
			if err := agents[v.VM].ImportHistory(ctx, v.VM, v.history); err != nil {
				return fmt.Errorf("import the history of %s: %w", v.Name, err)
			}
		}
	}
	return c.printResult(list, func(w *tabwriter.Writer) {
		cli.WriteTable(w, listImportColumns(signal.Unit()).Tabulate(list, display.NoGaps))
		if len(history.others) > 0 {
			cli.WriteRow(w, "Skipped series: "+history.describeOthers())
		}
		if c.dryRun {
			cli.WriteRow(w, "Nothing has been imported yet: run this again without --dry-run.")
		}
	})
}

func listImportColumns(unit string) display.Columns[importedVM] {
	countDays := func(v importedVM) float64 { return float64(v.Values) * api.ImportStep.Hours() / 24 }

	return display.Columns[importedVM]{
		{Head: "VM", Cell: func(v importedVM) string { return v.Name }},
		{Head: "FROM", Cell: func(v importedVM) string { return display.Time(v.From) }},
		{Head: "TO", Cell: func(v importedVM) string { return display.Time(v.To) }},
		{Head: "DAYS-WITH-VALUES", Cell: func(v importedVM) string { return fmt.Sprintf("%.1f", countDays(v)) }},
		{Head: "MEAN(" + unit + ")", Cell: func(v importedVM) string { return fmt.Sprintf("%.2f", v.Mean) }},
	}
}
