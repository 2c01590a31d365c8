package historytext

import (
	"cmp"
	"slices"

	"headroom/agent/api"
	"headroom/internal/measure"
)

// ListUnquotedCommands returns HA's commands unless the next steps have them.
func ListUnquotedCommands(c *api.Capacity) []string {
	if len(c.HACommands) == 1 {
		return nil
	}
	return c.HACommands
}

func (o *Overview) addRecoverySteps(c *api.Capacity) {
	switch {
	case len(c.HACommands) > 1:
		o.addStep(urgentFailover, "Keep HA from the nodes on which a guest cannot start, with the commands below. They migrate nothing.")
	case len(c.HACommands) == 1:
		o.addStep(urgentFailover, "Keep HA from the nodes on which a guest cannot start. This migrates nothing: `"+c.HACommands[0]+"`")
	case slices.ContainsFunc(c.Hosts, func(l api.Loss) bool { return len(l.Endangered) > 0 }) && len(c.Silent) == 0:
		o.addStep(urgentFailover, "Change HA's rules, or give the nodes what they lack, so that each guest can start on all nodes that HA may choose.")
	}

	if slices.ContainsFunc(c.Hosts, func(l api.Loss) bool { return l.Overfilled != nil }) {
		o.addStep(urgentFailover, "To spread the guests after a failure, "+api.HACrowdingRemedy+".")
	}
}

// addRecoveryTables lists what HA may do wrong after a failure, and the commands that the next steps leave out.
func (r *Report) addRecoveryTables(c *api.Capacity, rows int) {
	faults := Table{Title: "Recovery by HA", Head: []string{"Failed host", "Guest", "HA may choose", "Problem"}}
	for _, l := range c.Hosts {
		for _, g := range l.Endangered {
			faults.addRow("", l.Name, g.Name, cmp.Or(g.Host, "no node"), g.Reason)
		}
		if o := l.Overfilled; o != nil {
			faults.addRow("", l.Name, "several", o.Host, "it would lack "+measure.Size(o.ShortMiB)+" of memory")
		}
	}

	commands := Table{Title: "HA rules that keep guests from the nodes on which they cannot start", Head: []string{"Run in this order, on any node"}}
	for _, command := range ListUnquotedCommands(c) {
		commands.addRow("", command)
	}

	r.addTables(rows, faults)
	r.addTables(len(commands.Rows), commands)
}

// DescribeRecovery sums up for a table's cell what HA may do wrong after a failure; empty: nothing.
func DescribeRecovery(l *api.Loss) string {
	switch {
	case len(l.ListEndangered()) > 0:
		return "not by HA"
	case l.Overfilled != nil:
		return "HA overfills " + l.Overfilled.Host
	case len(l.Endangered) > 0:
		return "unknown by HA"
	}
	return ""
}
