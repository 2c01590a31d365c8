package main

import (
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
	"headroom/internal/names"
)

// clusterCmd shows all hosts as each of them tells it.
type clusterCmd struct{ *env }

func (c *clusterCmd) newCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "cluster",
		Short: "Show every host: demand, forecast, free slots and migrations",
		Long: `Show every host of the cluster: the demand of its VMs, whether contention is forecast, how
many more VMs of each size it could take, and its migrations. The agent of this host queries
all others in parallel. A host that does not answer within 4 seconds is shown with the
reason.

PEAK(P90) is the 90th percentile of the forecast peak demand in the next minutes. It
compares with the usable CORES: a core's second thread adds a quarter, and the host's reserve
is deducted. VCPUS/CORE counts the vCPUs of the running VMs for each physical core. MEMORY-USED
is that of the whole host, as free shows it. ALLOCATED is how much of the memory that is usable
for VMs they have. With --json the output also includes the VMs and the forecasts of the next day.`,
		Example: "  headroom cluster\n  headroom cluster --json | jq '.hosts[] | select(.overview.contention) | .name'",
		Args:    cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			cluster, err := c.useClient().Cluster(cmd.Context(), 0)
			if err != nil {
				return err
			}
			return c.printResult(cluster, func(w *tabwriter.Writer) {
				for i := range cluster.Hosts {
					cluster.Hosts[i].Self = cluster.Hosts[i].Self && c.remoteAccess == nil // no host is "this host" from another machine
				}
				clusterTable(w, cluster)
			})
		},
	}
}

var clusterColumns = slices.Concat(
	display.Columns[display.Host]{display.HostNameColumn},
	display.OfOverview(
		display.GuestsColumn,
		display.Column[api.Overview]{
			Head: "DEMAND",
			Cell: func(o api.Overview) string { return display.DemandCell(&o) },
		},
		display.PeakColumn,
		display.Column[api.Overview]{
			Head: "CORES",
			Cell: func(o api.Overview) string { return display.CoresCell(&o) },
		},
		display.VCPUsPerCoreColumn,
		display.Column[api.Overview]{
			Head: "MEMORY-USED",
			Cell: func(o api.Overview) string { return display.UsedMemory(o.Hardware) },
		},
		display.AllocatedColumn,
	),
	display.Columns[display.Host]{{Head: "CONTENTION", Cell: describeHostContention}},
	display.OfOverview(
		display.Column[api.Overview]{Head: "FREE-SLOTS", Cell: describeFreeSlots},
		display.Column[api.Overview]{Head: "MODE", Cell: func(o api.Overview) string { return o.Mode }},
	),
	display.Columns[display.Host]{{Head: "NOTE", Cell: describeHostNotes}},
)

func clusterTable(w *tabwriter.Writer, c api.Cluster) {
	hosts := display.DescribeHosts(&c, time.Now())
	slices.SortStableFunc(hosts, func(a, b display.Host) int { return names.Compare(a.Name, b.Name) })
	cli.WriteTable(w, clusterColumns.Tabulate(hosts, display.NoGaps))

	if c.Pause.Version > 0 {
		cli.WriteRow(w)
		cli.WriteRow(w, pauseLine(c.Pause))
	}
}

func describeHostContention(h display.Host) string {
	switch {
	case h.Overview == nil:
		return display.Absent
	case h.IsLoadUnknown && h.Overview.Contention == nil:
		return "unknown"
	}

	return display.ContentionCell(h.Overview)
}

func describeFreeSlots(o api.Overview) string {
	limits := display.SlotLimits(o.Slots)
	if limits == "" {
		return display.Slots(o.Slots)
	}

	return display.Slots(o.Slots) + " (limit: " + limits + ")"
}

func describeHostNotes(h display.Host) string {
	switch {
	case h.Overview != nil:
		return display.OrAbsent(strings.Join(listHostNotes(h), "; "))
	case h.IsAsleep() || !h.Concern.IsAlarm():
		return h.Notes[0].String()
	}

	return h.Problem
}

// listHostNotes says what is special about a host that answered, except for contention, which has its column.
func listHostNotes(h display.Host) (notes []string) {
	if h.Self {
		notes = append(notes, "this host")
	}
	for _, n := range h.Notes {
		if n.Concern != display.Short {
			notes = append(notes, n.String())
		}
	}
	return notes
}
