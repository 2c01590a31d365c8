package historytext

import (
	"slices"
	"strings"

	"headroom/agent/api"
)

// ShownHACommands is how many commands a next step quotes.
const ShownHACommands = 2

func (o *Overview) addRecoverySteps(c *api.Capacity) {
	switch {
	case len(c.HACommands) > ShownHACommands:
		o.addStep(urgentFailover, "Keep HA from the nodes on which a guest cannot start, with the commands below. They migrate nothing.")
	case len(c.HACommands) > 0:
		o.addStep(urgentFailover, "Keep HA from the nodes on which a guest cannot start. This migrates nothing: `"+
			strings.Join(c.HACommands, " && ")+"`")
	case slices.ContainsFunc(c.Hosts, func(l api.Loss) bool { return len(l.Endangered) > 0 }) && len(c.Silent) == 0:
		o.addStep(urgentFailover, "Change HA's rules, or give the nodes what they lack, so that each guest can start on all nodes that HA may choose.")
	}

	if slices.ContainsFunc(c.Hosts, func(l api.Loss) bool { return l.Overfilled != nil }) {
		o.addStep(urgentFailover, "To spread the guests after a failure, "+api.HACrowdingRemedy+".")
	}
}

// addRecoveryTables lists what HA may do wrong after a failure, and the commands that the next steps leave out.
func (r *Report) addRecoveryTables(c *api.Capacity, rows int) {
	faults := Table{Title: "Recovery by HA", Head: []string{"Finding"}}
	for _, l := range c.Hosts {
		for _, sentence := range l.ExplainRecovery() {
			faults.addRow("", sentence)
		}
	}

	commands := Table{Title: "HA rules that keep guests from the nodes on which they cannot start", Head: []string{"Run in this order, on any node"}}
	if len(c.HACommands) > ShownHACommands {
		for _, command := range c.HACommands {
			commands.addRow("", command)
		}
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
