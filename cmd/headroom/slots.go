package main

import (
	"cmp"
	"fmt"
	"slices"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
)

// slotsCmd lists the host's shadow slots.
type slotsCmd struct{ *env }

func (c *slotsCmd) newCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "slots",
		Short: "Show how many more VMs of each size fit on this host",
		Long: `Show how many more VMs of each size fit on this host (its shadow slots). The forecast
growth of the present VMs is taken into account. The number holds until the given time
with the given probability. Nothing is allocated for a slot.

FREE is for VMs that behave like the cluster's other VMs of that size, once some have been
measured for a day. WORST-CASE is for VMs that also keep all their virtual CPUs busy.
A class never has more slots than a smaller one, whose work its VMs could do.

The sizes are configured in slots.classes.`,
		Args: cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			slots, err := c.useClient().Slots(cmd.Context())
			if err != nil {
				return err
			}
			return c.printResult(slots, func(w *tabwriter.Writer) {
				cli.WriteTable(w, slotColumns.Tabulate(slots, display.NoGaps))
				if slices.ContainsFunc(slots, func(s api.Slot) bool { return s.Free == 0 && s.Why != "memory" }) {
					cli.WriteRow(w, "\nA free slot means that, with that probability, one more VM never overloads the host. `headroom place` is less "+
						"strict:\nit recommends the best host with enough memory, even without a free slot, and warns if it would be overloaded.")
				}
			})
		},
	}
}

var slotColumns = display.Columns[api.Slot]{
	{Head: "CLASS", Cell: func(s api.Slot) string { return s.Class }},
	{Head: "VCPUS", Cell: func(s api.Slot) string { return fmt.Sprintf("%g", s.VCPU) }},
	{Head: "MEMORY(MiB)", Cell: func(s api.Slot) string { return display.MiB(s.MemoryMiB) }},
	{Head: "FREE", Cell: func(s api.Slot) string { return itoa(s.Free) }},
	{Head: "PROBABILITY", Cell: func(s api.Slot) string { return fmt.Sprintf("%.2f", s.Probability) }},
	{Head: "UNTIL", Cell: func(s api.Slot) string { return display.Time(s.Until) }},
	{Head: "LIMITED-BY", Cell: func(s api.Slot) string { return display.OrAbsent(s.Why) }},
	{Head: "WORST-CASE", Cell: func(s api.Slot) string { return itoa(*cmp.Or(s.Careful, &s.Free)) }},
}
