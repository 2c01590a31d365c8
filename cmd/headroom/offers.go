package main

import (
	"text/tabwriter"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
	"headroom/internal/units"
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
				cli.WriteTable(w, offerColumns.Tabulate(offers, display.NoGaps))
			})
		},
	}
	c.list.addTo(cmd)
	return cmd
}

var offerColumns = display.Columns[api.Offer]{
	{Head: "TIME", Cell: func(o api.Offer) string { return display.Time(o.At) }},
	{Head: "DIRECTION", Cell: func(o api.Offer) string { return o.Direction }},
	{Head: "PEER", Cell: func(o api.Offer) string { return o.Peer }},
	{Head: "VM", Cell: func(o api.Offer) string { return o.VM }},
	{Head: "ACCEPTED", Cell: func(o api.Offer) string { return yesNo(o.Accepts) }},
	{Head: "FREE(cores)", Cell: func(o api.Offer) string { return units.FormatCores(o.FreeCores) }},
	{Head: "FREE(MiB)", Cell: func(o api.Offer) string { return display.MiB(o.FreeMiB) }},
	{Head: "GAIN(core-s)", Cell: func(o api.Offer) string { return display.Optional(o.GainCS, "%.2f") }},
	{Head: "COST(core-s)", Cell: func(o api.Offer) string { return display.Optional(o.CostCS, "%.2f") }},
	{Head: "REASON", Cell: func(o api.Offer) string { return display.OrAbsent(o.Reason) }},
}
