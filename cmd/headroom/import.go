package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"headroom/agent/api"
)

// importCmd adds what other programs measured to the history of the VMs.
type importCmd struct {
	*env
	prometheus, query, signal string
	since                     time.Duration
	dryRun                    bool
}

// libvirtQuery gives the CPU time of each VM in cores, as the common exporters for libvirt
// measure it.
const libvirtQuery = "sum by (domain) (rate(libvirt_domain_info_cpu_time_seconds_total[5m]))"

const (
	defaultImport = 21 * 24 * time.Hour // as much as forecasts learn from
	maxImport     = 90 * 24 * time.Hour // as much as the history keeps
)

func (c *importCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "import [FILE]",
		Short: "Learn the past demand of this host's VMs from Prometheus or a file",
		Long: `Learn the past demand of this host's VMs, so that their next day can be forecast at
once. Without it the agent needs days to see a daily pattern. What the agent has
measured itself stays. An import can be repeated.

The file has lines with a time, the name or UUID of a VM, and its CPU use in cores:

  2026-12-01T03:00:00Z,web1,1.75

A time is RFC 3339, "2026-12-01 03:00:00" in UTC, or a Unix time. The first line may be a
header, and the order does not matter. FILE may be "-" for standard input.

With --prometheus, the query gives one series for each VM. One of its labels is the name,
the UUID or the systemd scope of the VM. The default query suits the exporters for
libvirt. With cAdvisor, for instance:

  sum by (id) (rate(container_cpu_usage_seconds_total{id=~".*machine-qemu.*"}[5m]))

VMs of other hosts are left out: run the command on each host.`,
		Example: "  headroom import --prometheus http://prometheus:9090 --dry-run\n  headroom import demand.csv",
		Args:    rangeArgs(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case len(args) == 0 && c.prometheus == "":
				return fmt.Errorf("%w: give a FILE or --prometheus URL", errUsage)
			case len(args) > 0 && c.prometheus != "":
				return fmt.Errorf("%w: give a FILE or --prometheus URL, not both", errUsage)
			case c.since <= 0 || c.since > maxImport:
				return fmt.Errorf("%w: --since %s: give a time of up to %.0f days, such as 504h", errUsage, c.since, maxImport.Hours()/24)
			}
			return c.run(cmd.Context(), args)
		},
	}
	f := cmd.Flags()
	f.StringVar(&c.prometheus, "prometheus", "", "`URL` of a Prometheus server")
	f.StringVar(&c.query, "query", libvirtQuery, "`expression` that gives one series for each VM")
	f.DurationVar(&c.since, "since", defaultImport, "how far back to ask Prometheus")
	f.StringVar(&c.signal, "signal", "cpu_used", "`name` of what the values are, such as rss in MiB or net_rx in bytes per second")
	f.BoolVar(&c.dryRun, "dry-run", false, "only show what would be imported")
	return cmd
}

// run reads everything before it sends anything, so that a mistake changes nothing.
func (c *importCmd) run(ctx context.Context, args []string) error {
	client := c.useClient()
	vms, err := client.VMs(ctx)
	if err != nil {
		return err
	}
	past := newPastDemand(vms, c.signal, time.Now())
	if c.prometheus != "" {
		err = past.readPrometheus(ctx, c.prometheus, c.query, c.since)
	} else {
		err = runUntilInterrupted(ctx, func() error { return past.readFile(args[0]) })
	}
	if err != nil {
		return err
	}
	if len(past.steps) == 0 {
		return fmt.Errorf("nothing to import: no value is about a VM of this host%s", past.describeOthers())
	}
	list := past.list()
	if !c.dryRun {
		for _, v := range list {
			if err := client.ImportHistory(ctx, v.VM, v.history); err != nil {
				return fmt.Errorf("import the history of %s: %w", v.Name, err)
			}
		}
	}
	return c.printResult(list, func(w *tabwriter.Writer) {
		writeRow(w, "VM", "FROM", "TO", "DAYS-WITH-VALUES", "MEAN")
		for _, v := range list {
			writeRow(w, v.Name, formatTime(v.From), formatTime(v.To), fmt.Sprintf("%.1f", float64(v.Values)*api.ImportStep.Hours()/24), fmt.Sprintf("%.2f", v.Mean))
		}
		if others := past.describeOthers(); others != "" {
			writeRow(w, "Left out"+others)
		}
		if c.dryRun {
			writeRow(w, "Nothing has been imported yet: run this again without --dry-run.")
		}
	})
}

// importedVM is what is imported of one VM. Values counts the steps of five minutes.
type importedVM struct {
	VM      string    `json:"vm"`
	Name    string    `json:"name"`
	From    time.Time `json:"from"`
	To      time.Time `json:"to"`
	Values  int       `json:"values"`
	Mean    float64   `json:"mean"`
	history api.ImportedHistory
}

// pastDemand collects values, and averages them over steps of api.ImportStep. Its size is
// bounded by the VMs of this host and by maxImport.
type pastDemand struct {
	vms    []api.VM
	signal string
	now    time.Time
	steps  map[string]map[int64]stepMean // by UUID, then by number of the step since 1970
	others map[string]bool               // names that are no VMs of this host; at most maxOthers
}

type stepMean struct {
	sum float64
	n   int
}

const maxOthers = 1000

func newPastDemand(vms []api.VM, signal string, now time.Time) *pastDemand {
	return &pastDemand{vms: vms, signal: signal, now: now, steps: map[string]map[int64]stepMean{}, others: map[string]bool{}}
}

// add adds a value. It leaves out what is too old, and other VMs.
func (p *pastDemand) add(at time.Time, name string, value float64) error {
	if at.After(p.now) {
		return fmt.Errorf("%s is in the future", at.Format(time.RFC3339))
	}
	i := slices.IndexFunc(p.vms, func(v api.VM) bool { return v.Name == name || v.ID == name })
	switch {
	case i < 0:
		if len(p.others) < maxOthers {
			p.others[name] = true
		}
		return nil
	case !(value >= 0 && value < 1e15):
		return fmt.Errorf("%v is no demand of a VM", value)
	case p.signal == "cpu_used" && value > 1.1*float64(p.vms[i].VCPUs)+0.1:
		return fmt.Errorf("%s has %d virtual CPUs and cannot have used %g: give cores, not percent", name, p.vms[i].VCPUs, value)
	case at.Before(p.now.Add(-maxImport)):
		return nil
	}
	id, step := p.vms[i].ID, at.Unix()/int64(api.ImportStep/time.Second)
	if p.steps[id] == nil {
		p.steps[id] = map[int64]stepMean{}
	}
	m := p.steps[id][step]
	p.steps[id][step] = stepMean{m.sum + value, m.n + 1}
	return nil
}

// list returns what was collected, sorted by name.
func (p *pastDemand) list() []importedVM {
	var out []importedVM
	for _, v := range p.vms {
		steps := p.steps[v.ID]
		if len(steps) == 0 {
			continue
		}
		numbers := slices.Sorted(maps.Keys(steps))
		first, last := numbers[0], numbers[len(numbers)-1]
		at := func(step int64) time.Time { return time.Unix(step*int64(api.ImportStep/time.Second), 0).UTC() }
		one := importedVM{VM: v.ID, Name: v.Name, From: at(first), To: at(last + 1), Values: len(steps),
			history: api.ImportedHistory{Signal: p.signal, From: at(first), Means: make([]*float64, last-first+1)}}
		for step, m := range steps {
			mean := m.sum / float64(m.n)
			one.history.Means[step-first] = &mean
			one.Mean += mean / float64(len(steps))
		}
		out = append(out, one)
	}
	slices.SortFunc(out, func(a, b importedVM) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// describeOthers lists some of the VMs that are not on this host, or returns "".
func (p *pastDemand) describeOthers() string {
	names := slices.Sorted(maps.Keys(p.others))
	if len(names) == 0 {
		return ""
	}
	text := strings.Join(names[:min(len(names), 5)], ", ")
	if len(names) > 5 {
		text += fmt.Sprintf(" and %d more", len(names)-5)
	}
	return ", but about " + text
}
