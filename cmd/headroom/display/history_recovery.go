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

// recoveryFault is what HA may do wrong after the failure of a host.
type recoveryFault struct {
	failedHost, guest, chosenHost, problem string
}

var (
	recoveryFaultColumns = Columns[recoveryFault]{
		{Head: "Failed host", Cell: func(f recoveryFault) string { return f.failedHost }},
		{Head: "Guest", Cell: func(f recoveryFault) string { return f.guest }},
		{Head: "HA may choose", Cell: func(f recoveryFault) string { return cmp.Or(f.chosenHost, "no node") }},
		{Head: "Problem", Cell: func(f recoveryFault) string { return f.problem }},
	}

	commandColumns = Columns[string]{
		{Head: "Run in this order, on any node", Cell: func(command string) string { return command }},
	}
)

// addRecoveryTables lists what HA may do wrong after a failure, and the commands that the next steps leave out.
func (r *Report) addRecoveryTables(c *api.Capacity, rows int) {
	var faults []recoveryFault

	for _, l := range c.Hosts {
		for _, g := range l.Endangered {
			faults = append(faults, recoveryFault{l.Name, g.Name, g.Host, g.Reason})
		}

		if o := l.Overfilled; o != nil {
			faults = append(faults, recoveryFault{l.Name, "several", o.Host, describeShortage(o)})
		}
	}

	commands := ListUnquotedCommands(c)

	r.addTables(rows, recoveryFaultColumns.Tabulate(faults, GapsInVerdict).WithTitle("Recovery by HA"))
	r.addTables(len(commands), commandColumns.Tabulate(commands, NoGaps).WithTitle("Commands of the next steps"))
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
