package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/cmd/headroom/actions"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
	"headroom/internal/rulekind"
)

// rulesCmd lists and changes the rules of VMs.
type rulesCmd struct {
	*env
	level string
}

// describeRuleKinds returns the help of `rules add`.
func describeRuleKinds() string {
	text := `Add rules to a running VM of this host. They replace rules of the same kind about the
same VM or host, and are stored with the VM. Where rules are tags, the command changes
nothing, and prints the tag that you have to set.

`
	for _, kind := range rulekind.Table {
		text += fmt.Sprintf("  %-26s%s\n", kind.Name+" "+kind.Arguments, kind.Help)
	}

	return text + `
A host rule may name zone:NAME. An anti-affinity may name group:LABEL, which keeps the
VMs with that rule on different hosts, or zones:LABEL, which keeps them in different zones.`
}

func (c *rulesCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rules [VM]",
		Short: "List, check or change the placement rules of VMs",
		Long: `List the rules of all running VMs of the cluster, or of one, as the agent parsed them.
The table of one VM also has the rules of others that name it.

STATE is "holds", "broken" if the placement violates the rule, "unmatched" if its name
matches no guest or host, or more than one, or "not-understood". A VM with a rule that is
not understood does not move.`,
		Example: "  headroom rules\n  headroom rules add db1 anti-affinity db2\n  headroom rules remove db1 anti-affinity",
		Args:    cli.RangeArgs(0, 1),

		ValidArgsFunction: c.completeArgument(c.vmNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return c.printRules(cmd.Context(), "", "")
			}
			vm, err := c.locateVM(cmd.Context(), args[0], errNoSuchVM(args[0]))
			if err != nil {
				return err
			}
			return c.printRules(cmd.Context(), vm.ID, vm.Name)
		},
	}
	add := c.newChangeCommand("add VM KIND [VALUE...]", "Add rules to a VM", cli.RangeArgs(2, 258),
		func(rules []api.Rule) api.RuleChange { return api.RuleChange{Add: rules} })
	add.Long = describeRuleKinds()
	add.Example = "  headroom rules add web1 anti-affinity group:web\n  headroom rules add db1 host hv2 hv3 --level must-not\n  headroom rules add db1 pin"
	add.Flags().StringVar(&c.level, "level", "", "must (the default) or should; for hosts also must-not or should-not")
	cmd.AddCommand(add,
		c.newChangeCommand("remove VM KIND [VALUE...]", "Remove rules of a VM; without a value all of that kind", cli.RangeArgs(2, 258),
			func(rules []api.Rule) api.RuleChange { return api.RuleChange{Remove: rules} }),
		c.newChangeCommand("clear VM", "Remove all rules of a VM, including those that are not understood", cli.ExactArgs(1),
			func([]api.Rule) api.RuleChange { return api.RuleChange{Clear: true} }))
	return cmd
}

func (c *rulesCmd) newChangeCommand(use, short string, args cobra.PositionalArgs, newChange func([]api.Rule) api.RuleChange) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Args: args,
		ValidArgsFunction: c.completeArgument(c.vmNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.changeRules(cmd.Context(), args[0], newChange(c.readRules(args[1:])))
		},
	}
}

// readRules reads a kind and its values.
func (c *rulesCmd) readRules(words []string) []api.Rule {
	if len(words) == 0 {
		return nil
	}
	return c.respellRules(actions.SplitRule(api.Rule{Kind: words[0], Value: strings.Join(words[1:], ","), Level: c.level}))
}

// changeRules returns when the agent plans with the new rules.
func (c *rulesCmd) changeRules(ctx context.Context, name string, change api.RuleChange) error {
	ctx, cancel := context.WithTimeout(ctx, actions.RulesTimeout)
	defer cancel()
	vm, err := sendVMCommand(ctx, c.env, name, func(client *api.Client, ctx context.Context, vm string) (api.VMRules, error) {
		return client.ChangeRules(ctx, vm, change)
	})
	if err != nil {
		return err
	}
	if err := actions.AwaitRules(ctx, c.useClient(), vm); err != nil {
		return err
	}
	return c.printRules(ctx, vm.VM, vm.Name)
}

// printRules prints the rules of the VM with a UUID, or of all if it is empty. The table also has those of other VMs that bind it.
func (c *rulesCmd) printRules(ctx context.Context, id, name string) error {
	report, err := c.useClient().CheckRules(ctx, "")
	if err != nil {
		return err
	}
	isOthers := func(r api.CheckedRule) bool { return id != "" && r.VM != id }
	rows := slices.DeleteFunc(slices.Clone(report.Rules), func(r api.CheckedRule) bool { return isOthers(r) && !display.BindsVM(r.Rule, id, name) })
	report.Rules = slices.DeleteFunc(report.Rules, isOthers)

	out := rulesOutput{RuleReport: report}
	if len(rows) > 0 {
		out.addBreaches(ctx, c.useClient(), id)
	}

	return c.printResult(out, func(w *tabwriter.Writer) {
		var gaps display.Gaps
		for _, why := range report.Silent {
			gaps = append(gaps, "Not listed: "+why)
		}

		table := listRuleColumns(c.findVMIDs()).Tabulate(display.JoinAlternatives(rows), gaps)
		writeTableOr(w, table, "There are no rules. `headroom rules add --help` shows how to add one.")
		out.writeBreaches(w)
	})
}

func listRuleColumns(ids display.VMIDs) display.Columns[display.Line] {
	return display.Columns[display.Line]{
		{Head: "VM", Cell: func(r display.Line) string { return ids.Label(r.VM, r.VMName) }},
		{Head: "HOST", Cell: func(r display.Line) string { return r.Host }},
		{Head: "RULE", Cell: describeRuleWithOrigin},
		{Head: "STATE", Cell: func(r display.Line) string { return r.State }},
		{Head: "NOTE", Cell: func(r display.Line) string { return display.OrAbsent(r.Note) }},
	}
}

func describeRuleWithOrigin(r display.Line) string {
	rule := display.IfKnown(r.Rule, api.Rule.String)
	if r.Origin != "" {
		rule += " (" + r.Origin + ")"
	}

	return rule
}
