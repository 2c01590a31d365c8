package display

import (
	"cmp"
	"maps"
	"slices"

	"headroom/agent/api"
	"headroom/internal/names"
	"headroom/internal/shell"
	"headroom/internal/units"
)

// ListUnquotedCommands returns the commands that the next steps only refer to.
func ListUnquotedCommands(c *api.Capacity) (commands []string) {
	if len(c.HACommands) > 1 {
		commands = c.HACommands
	}
	if c.CPUType != nil && len(c.CPUType.Commands) > 1 {
		return slices.Concat(commands, c.CPUType.Commands)
	}
	return commands
}

// AdviseOnBreaches is for those that no printed command prevents.
const AdviseOnBreaches = "HA does not know headroom's rules. Give it rules of its own, add a node, or take the guests out of HA."

func (o *Overview) addRecoverySteps(c *api.Capacity) {
	isEndangered := slices.ContainsFunc(c.Hosts, func(l api.Loss) bool { return len(l.ListEndangered()) > 0 })

	purpose := "Keep HA from the nodes on which a guest cannot start"
	if len(c.RuleBreaches) > 0 && isEndangered {
		purpose += ", or must not run"
	} else if len(c.RuleBreaches) > 0 {
		purpose = "Keep HA from the nodes on which a guest must not run"
	}

	switch {
	case len(c.HACommands) > 1:
		o.addStep(urgentFailover, purpose+", with the commands below. They migrate nothing.")
	case len(c.HACommands) == 1:
		o.addStep(urgentFailover, purpose+". This migrates nothing: `"+c.HACommands[0]+"`")
	case len(c.Silent) > 0:
	case isEndangered:
		o.addStep(urgentFailover, "Change HA's rules, or give the nodes what they lack, so that each guest can start on all nodes that HA may choose.")
	case len(c.RuleBreaches) > 0:
		o.addStep(urgentFailover, AdviseOnBreaches)
	}

	o.addCPUTypeStep(c.CPUType)
	o.addAgentStep(c)
	o.addCrowdingSteps(c)
}

func (o *Overview) addCPUTypeStep(t *api.CommonCPUType) {
	if t == nil || len(t.Commands) == 0 {
		return
	}

	step := "Give " + names.ListFew(t.Guests) + " the CPU type " + t.Name + ", the best that all nodes have. " +
		"It lacks nested virtualization, and applies after a shutdown and a start"

	if len(t.Commands) == 1 {
		o.addStep(urgentGrowth, step+": `"+t.Commands[0]+"`")
	} else {
		o.addStep(urgentGrowth, step+". The commands are below.")
	}
}

// addAgentStep is for the nodes that HA may choose, and on which headroom is not installed.
func (o *Overview) addAgentStep(c *api.Capacity) {
	command := []string{"headroom", "install"}
	for _, l := range c.Hosts {
		for _, g := range l.Endangered {
			if login := "root@" + g.Host; g.LacksAgent && !slices.Contains(command, login) {
				command = append(command, login)
			}
		}
	}

	if len(command) > 2 {
		o.addStep(urgentFailover, "Install the agent on each node that HA may choose: `"+shell.Join(command...)+"`")
	}
}

// addCrowdingSteps has one step for each remedy, with the failures for which it helps.
func (o *Overview) addCrowdingSteps(c *api.Capacity) {
	failedByRemedy := map[string][]string{}
	for _, l := range c.Hosts {
		if l.Overfilled != nil && l.Overfilled.Remedy != "" {
			failedByRemedy[l.Overfilled.Remedy] = append(failedByRemedy[l.Overfilled.Remedy], l.Name)
		}
	}

	for _, remedy := range slices.Sorted(maps.Keys(failedByRemedy)) {
		o.addStep(urgentFailover, "To spread the guests after the failure of "+names.ListFew(failedByRemedy[remedy])+", "+remedy+".")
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
			faults.addRow("", l.Name, "several", o.Host, describeShortage(o))
		}
	}

	commands := Table{Title: "Commands of the next steps", Head: []string{"Run in this order, on any node"}}
	for _, command := range ListUnquotedCommands(c) {
		commands.addRow("", command)
	}

	r.addTables(rows, faults)
	r.addTables(len(commands.Rows), commands)
}

// ExplainRecovery has a sentence for each thing that HA may do wrong after a failure.
func ExplainRecovery(l api.Loss) (sentences []string) {
	for _, g := range l.Endangered {
		sentences = append(sentences, "HA may choose "+cmp.Or(g.Host, "no node")+" for "+g.Name+": "+g.Reason+".")
	}
	if o := l.Overfilled; o != nil {
		sentences = append(sentences, "HA may send too many guests to "+o.Host+": "+describeShortage(o)+".")
	}
	return sentences
}

func describeShortage(o *api.OverfilledHost) string {
	shortage := units.FormatSize(o.ShortMiB) + " of memory"
	switch {
	case o.WhyUnknown != "":
		return "it may lack up to " + shortage + ": " + o.WhyUnknown
	case o.FitsAtMeasuredUse:
		return "it would lack " + shortage + " if they boot at full size"
	}
	return "it would lack " + shortage
}

const unknownRecovery = "unknown by HA"

// describeRecovery sums up for a table's cell what HA may do wrong after a failure; empty: nothing.
func describeRecovery(l *api.Loss) string {
	switch {
	case len(l.ListEndangered()) > 0:
		return "not by HA"
	case l.Overfilled != nil && l.Overfilled.WhyUnknown == "":
		return "HA overfills " + l.Overfilled.Host
	case len(l.Endangered) > 0, l.Overfilled != nil:
		return unknownRecovery
	}
	return ""
}
