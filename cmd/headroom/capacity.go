package main

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"headroom/agent/api"
	"headroom/cmd/headroom/internal/words"
)

// capacityCmd says whether the cluster can lose a host.
type capacityCmd struct {
	*env
	check     bool
	idleWatts uint
}

func (c *capacityCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "capacity",
		Short: "Say whether the VMs still fit without a host or a zone",
		Long: `Say for the loss of each host, and of each zone, whether its VMs could start on the other
hosts and run there for the coming week. They fit if memory and rules allow it, and no
host that gets one lacks anything for more than 1 % of the time. The last week stands for
the coming one, together with the forecasts and the reservations.

This is the N+1 check. The hosts compare CPU models and disks. Hosts with a drain that is
under way or planned count as gone too. A host that does not answer is named, and fails
--check until it has left the cluster or is revoked.

DRAIN says whether a drain would empty the host now. Where that differs, a sentence says why.

It also says how many more VMs of each size the cluster can take while that holds. VMs that
no amount of room would help, such as pinned ones, do not lower these counts.
headroom does not restart the VMs of a lost host.

Finally, it lists the hosts that could be powered off without losing N+1. A host powers
itself off only if power.may_sleep is set there.`,
		Example: "  headroom capacity\n  headroom capacity --check --json",
		Args:    exactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			all, err := c.useClient().Capacity(cmd.Context())
			if err == nil {
				err = c.printResult(all, func(w *tabwriter.Writer) { writeCapacity(w, &all, float64(c.idleWatts)) })
			}
			if err == nil && c.check && !all.Fits {
				return errChecksFailed
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&c.check, "check", false, "exit with 1 unless the cluster can lose any one host")
	addIdleWatts(cmd.Flags(), &c.idleWatts)
	return cmd
}

func addIdleWatts(f *pflag.FlagSet, watts *uint) {
	f.UintVar(watts, "idle-watts", 0, "the `watts` that an idle host draws, to give the saving in kWh")
}

func writeCapacity(w io.Writer, c *api.Capacity, idleWatts float64) {
	writeRow(w, c.Summary()+"\n")
	writeRow(w, "WITHOUT", "VMS", "FIT", "DRAIN", "RUNS OUT FIRST")
	var homeless []string
	for i, l := range append(c.Hosts, c.Zones...) {
		drains := ""
		if i >= len(c.Hosts) {
			l.Name = "zone " + l.Name
		} else if l.Drain != nil {
			drains = yesNo(l.Drain.Empties)
		}
		writeRow(w, l.Name, itoa(l.VMs), yesNo(l.Fits), words.OrAbsent(drains), words.OrAbsent(l.DescribeScarcest()))
		homeless = append(homeless, l.Explain(l.Name)...)
	}
	if len(homeless) > 0 {
		writeRow(w, "\n"+strings.Join(homeless, "\n"))
	}
	head := []string{"\nCLASS", "VCPUS", "MEMORY(MiB)", "MORE, WITH A HOST TO SPARE"}
	if len(c.Zones) > 0 {
		head = append(head, "WITH A ZONE TO SPARE")
	}
	writeRow(w, head...)
	for _, m := range c.More {
		row := []string{m.Class, fmt.Sprintf("%g", m.VCPU), words.MiB(m.MemoryMiB), itoa(m.WithoutHost)}
		if m.WithoutZone != nil {
			row = append(row, itoa(*m.WithoutZone))
		}
		writeRow(w, row...)
	}
	if c.Surplus != nil {
		writeRow(w, "\n"+strings.Join(c.Surplus.Explain(idleWatts), "\n"))
	}
	if sentences := c.Explain(); len(sentences) > 0 {
		writeRow(w, "\n"+strings.Join(sentences, "\n"))
	}
	writeSilent(w, c.Silent)
}
