package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"headroom/agent/api"
)

// membersCmd lists the hosts of the cluster.
type membersCmd struct{ *env }

func (c *membersCmd) newCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "members",
		Short: "List the hosts of the cluster",
		Long: `List the hosts of the cluster, as this host knows them from gossip.

PRESSURE is the forecast peak of a host's demand (P90) as a share of its capacity.
FREE-SLOTS says how many more VMs of each size the host could take. DIGEST-AGE is the
age of both values.`,
		Args: exactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			members, err := c.useClient().Members(cmd.Context())
			if err != nil {
				return err
			}
			return c.printResult(members, func(w *tabwriter.Writer) { membersTable(w, members) })
		},
	}
}

func membersTable(w *tabwriter.Writer, members []api.Member) {
	writeRow(w, "NAME", "ADDRESS", "STATUS", "PRESSURE", "FREE-SLOTS", "INCOMING", "DIGEST-AGE(s)", "RTT(ms)", "NOTE")
	for _, m := range members {
		note := ""
		if m.Self {
			note = "this host"
		}
		if m.Draining {
			note = joinNotes(note, "draining")
		}
		writeRow(w, m.Name, m.Addr, m.Status, formatOptional(m.Pressure, "%.2f"), freeSlots(m.Free), itoa(m.Incoming),
			formatOptional(m.DigestAgeS, "%.0f"), formatOptional(m.RTTMS, "%.2f"), orDash(note))
	}
}

// usualClasses are the default classes of slots, the smallest first.
var usualClasses = []string{"small", "medium", "large", "xlarge"}

// freeSlots lists the smallest class first. That is the one of which most fit.
func freeSlots(free map[string]int) string {
	classes := sortedKeys(free)
	slices.SortStableFunc(classes, func(a, b string) int {
		return cmp.Or(free[b]-free[a], slices.Index(usualClasses, a)-slices.Index(usualClasses, b))
	})
	var parts []string
	for _, class := range classes {
		parts = append(parts, fmt.Sprintf("%s %d", class, free[class]))
	}
	return orDash(strings.Join(parts, ", "))
}
