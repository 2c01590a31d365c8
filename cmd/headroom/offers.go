package main

import (
	"text/tabwriter"

	"github.com/spf13/cobra"

	"headroom/cmd/headroom/internal/cli"
	"headroom/cmd/headroom/internal/words"
)

// offersCmd lists the latest offers given and received.
type offersCmd struct {
	*env
	list listFlags
}

func (c *offersCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "offers",
		Short: "List recent offers to accept a VM, sent and received",
		Long: `List the latest offers, given and received. An offer is a host's answer to the question
whether it could take a VM. It is not binding.`,
		Example: "  headroom offers --vm web1",
		Args:    cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			offers, err := c.useClient().Offers(cmd.Context(), c.list.query())
			if err != nil {
				return err
			}
			return c.printResult(offers, func(w *tabwriter.Writer) {
				cli.WriteRow(w, "TIME", "DIRECTION", "PEER", "VM", "ACCEPTED", "FREE(cores)", "FREE(MiB)", "GAIN(core-s)", "COST(core-s)", "REASON")
				for _, o := range offers {
					cli.WriteRow(w, words.Time(o.At), o.Direction, o.Peer, o.VM, yesNo(o.Accepts), words.Cores(o.FreeCores), words.MiB(o.FreeMiB),
						words.Optional(o.GainCS, "%.2f"), words.Optional(o.CostCS, "%.2f"), words.OrAbsent(o.Reason))
				}
			})
		},
	}
	c.list.addTo(cmd)
	return cmd
}
