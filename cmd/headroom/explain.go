package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
	"headroom/internal/units"
	"headroom/planner/negotiate"
)

// explainCmd explains a decision, or why a VM was slow.
type explainCmd struct {
	*env
	at     pastValue
	within time.Duration
}

func (c *explainCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "explain VM|DECISION",
		Short: "Explain why a VM migrated or stayed, or why it was slow",
		Long: `Explain why a VM migrated or stayed. Give the ID of a decision, or a VM for its step in
"headroom plan" or else the latest decision about it.
Some minutes after a migration, the output also says whether it helped.
--verbose adds the deciding factor, what would have changed the decision, and why other
hosts refused.

With --at, explain why the VM was slow at that time: because of a noisy neighbour, the
host's own load, an overloaded host, the VM's own limit or a migration. The output also
says what headroom decided then. A day without a time covers the whole day.`,
		Example: "  headroom explain web1\n  headroom explain web1 --at 'yesterday 14:00'\n  headroom explain 1789041600000000000",
		Args:    cli.ExactArgs(1),

		ValidArgsFunction: c.completeArgument(c.vmNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("at") || cmd.Flags().Changed("within") {
				return c.explainSlowness(cmd.Context(), args[0])
			}
			return c.explainDecision(cmd.Context(), args[0])
		},
	}
	cmd.Flags().Var(&c.at, "at", "explain why the VM was slow at this `time`, such as 'yesterday 14:00', 2h or now")
	cli.AddDuration(cmd.Flags(), &c.within, "within", 15*time.Minute, "examine this `time` before and after --at, at most 24h")
	return cmd
}

func (c *explainCmd) explainSlowness(ctx context.Context, vm string) error {
	at := cmp.Or(c.at.Time, time.Now())
	period := api.Period{From: at.Add(-c.within), To: at.Add(c.within)}
	if c.at.isDay {
		period = api.Period{From: at, To: at.AddDate(0, 0, 1)}
	}
	d, err := c.useClient().Diagnose(ctx, vm, period)
	if err != nil {
		return err
	}
	return c.printResult(d, func(w *tabwriter.Writer) {
		text := display.DescribeDiagnosis(&d)
		writeLines(w, text.Findings)
		writeLines(w, text.Notes)
		c.writeGuestTables(w, text.Tables...)
	})
}

func (c *explainCmd) explainDecision(ctx context.Context, what string) error {
	var plan api.ClusterPlan
	var arrival string
	var guest api.VM
	x, err := queryVM(ctx, c.env, what, func(client *api.Client, ctx context.Context, vm string) (api.Explanation, error) {
		x, err := client.Explain(ctx, vm)
		isLeftAlone := x.Plan != nil && x.Plan.Step == 0 && x.Plan.IsCurrent
		if err == nil && !isDecisionID(vm) && !isLeftAlone {
			plan = c.computePlan(ctx)
			x, err = client.Explain(ctx, vm)
		}
		if err == nil && !c.json && !isDecisionID(vm) {
			arrival = describeArrival(ctx, client, c.useClient(), vm)
			guest = findExplainedGuest(ctx, client, vm)
		}
		return x, err
	})
	if err != nil {
		return err
	}
	return c.printResult(x, func(w *tabwriter.Writer) {
		if arrival != "" {
			cli.WriteRow(w, arrival)
		}
		writeLines(w, display.DescribeHolds(&guest))
		writeLines(w, display.DescribeIncompletePlan(&plan))
		writeLines(w, describePlannedRelief(&plan, &x))
		if !c.verbose && x.Decision.Summary != "" {
			writeLines(w, summariseExplanation(&x, describePin(&guest)))
			return
		}
		if x.IsSuperseded() {
			writeLines(w, x.Text)
		} else {
			writeLines(w, display.ListReasons(&x.Decision, x.Text))
		}
		cli.WriteRow(w, "Decision: "+x.Decision.ID)
		cli.WriteRow(w, learnedLine(x.Learned))
	})
}

// computePlan returns none after an error: the VM's host then explains its own decision.
func (c *explainCmd) computePlan(ctx context.Context) api.ClusterPlan {
	defer cli.ShowProgress(c.errOut, "Computing the plan")()

	plan, _ := c.useClient().ClusterPlan(ctx)

	return plan
}

// describePlannedRelief says which peak the VM's step of a plan lowers, if it has such a step.
func describePlannedRelief(plan *api.ClusterPlan, x *api.Explanation) []string {
	if x.Plan == nil || x.Plan.ID != plan.ID || x.Plan.Step < 1 || x.Plan.Step > len(plan.Steps) {
		return nil
	}

	step := &plan.Steps[x.Plan.Step-1]
	if step.Relief == nil {
		return nil
	}
	return []string{fmt.Sprintf("With %s on %s, %s.", display.NameVMs(step.Move), step.Move.To.Name, display.DescribeReason(step, plan.At))}
}

// summariseExplanation returns the decision, what it means for the VM in question, and its outcome.
func summariseExplanation(x *api.Explanation, pin string) []string {
	d := &x.Decision
	footer := []string{"", "Decision: " + d.ID + " at " + display.Time(d.LastAt) + "; --verbose shows its figures."}
	if x.Note != "" {
		footer = slices.Insert(footer, 0, x.Note)
	}

	var lines []string
	isAboutOther := x.VM != "" && x.VM != d.VMName && x.VM != d.VM
	i := slices.IndexFunc(d.Considered, func(o api.Considered) bool { return o.VM == x.VM && o.Host == "" && o.Kind != "" })
	switch {
	case pin != "" && (x.Plan == nil || x.Plan.Step == 0):
		lines = append(lines, pin)
	case x.IsSuperseded():
		return append([]string{x.Plan.Summary}, footer...)
	case x.Plan != nil && !isAboutOther && d.Action == "wait-approval":
		lines = append(lines, x.Plan.Summary)
	case isAboutOther && i >= 0:
		lines = append(lines, x.VM+" stays: "+d.Considered[i].Reason+".")
	case isAboutOther && d.VM != "":
		lines = append(lines, "The latest decision of its host is about "+cmp.Or(d.VMName, d.VM)+".")
	}
	lines = append(lines, summariseDecision(d)...)
	if d.Answer != "" {
		lines = append(lines, "An operator "+d.Answer+" it.")
	}
	switch o := x.Outcome; {
	case x.VM != "" && (isAboutOther || d.VM == ""): // the outcome is not that of this VM
	case o != nil && o.Help != "":
		lines = append(lines, describeHelp(o))
	case o != nil:
		lines = append(lines, "Outcome: "+o.Text+".")
	case x.OutcomeDue != nil:
		lines = append(lines, "Its outcome will be measured by "+display.Time(*x.OutcomeDue)+".")
	}
	return append(lines, footer...)
}

// summariseDecision returns a decision in one sentence, and the first refusals if no host takes its VM.
func summariseDecision(d *api.Decision) []string {
	const maxRefusals = 3
	lines := []string{cmp.Or(d.Summary, d.Reason)}
	for _, o := range d.Considered {
		if d.Action == "stuck" && o.Host != "" && len(lines) <= maxRefusals {
			lines = append(lines, "Not to "+o.Host+": "+o.Reason+".")
		}
	}
	return lines
}

// findExplainedGuest returns the zero value if the host does not list the guest. The explanation stands without it.
func findExplainedGuest(ctx context.Context, host *api.Client, name string) api.VM {
	vms, _ := host.Guests(ctx)
	for _, vm := range vms {
		if vm.Name == name || vm.ID == name {
			return vm
		}
	}
	return api.VM{}
}

// describePin is empty unless the VM is pinned to its host.
func describePin(vm *api.VM) string {
	if vm.Pin == "" {
		return ""
	}
	return vm.Name + " is pinned (" + vm.Pin + "); see `headroom rules`."
}

// describeArrival says when and why a VM has migrated to its host, if it has. Only the source knows why, and is asked through relay.
func describeArrival(ctx context.Context, host, relay *api.Client, vm string) string {
	last, _ := host.Migrations(ctx, api.Query{VM: vm, Limit: 1}) // the explanation stands without it
	if len(last) > 0 && last[0].Ended == nil {
		text := fmt.Sprintf("%s is migrating from %s to %s: %s", last[0].VMName, last[0].From, last[0].To, last[0].Summary)
		return strings.TrimSuffix(text, ": ") + "."
	}
	if len(last) == 0 || last[0].Outcome != string(negotiate.DestOwned) {
		return ""
	}
	m := &last[0]
	text := fmt.Sprintf("%s migrated from %s to %s at %s", m.VMName, m.From, m.To, display.Time(m.Started))
	atSource, _ := relay.On(m.From).Migrations(ctx, api.Query{VM: m.VM, Limit: 1})
	switch {
	case len(atSource) == 0 || atSource[0].Attempt != m.Attempt || atSource[0].Purpose == "":
		return text + "."
	case atSource[0].Summary == "":
		return text + ": " + display.NamePurpose(atSource[0].Purpose) + "."
	}
	text = fmt.Sprintf("%s: %s (decision %s).", text, atSource[0].Summary, atSource[0].DecisionID)
	if effect := atSource[0].Effect; effect != nil && effect.Help != "" {
		text += "\n" + describeHelp(effect)
	}
	return text
}

func describeHelp(o *api.Outcome) string {
	return "Did it help? " + o.Help + ": " + o.HelpText + "."
}

func writeLines(w *tabwriter.Writer, text []string) {
	for _, line := range text {
		cli.WriteRow(w, line)
	}
}

// learnedLine is what the agent learned from earlier migrations, on one line.
func learnedLine(l api.Learned) string {
	if l.Migrations == 0 {
		return "Learned: nothing yet, because no migration from this host has succeeded."
	}
	text := fmt.Sprintf("Learned from %d migrations: predicted copy times are multiplied by %.2f, predicted downtimes by %.2f",
		l.Migrations, l.CopyFactor, l.BlackoutFactor)
	for i, e := range l.Links {
		if i == 3 {
			text += fmt.Sprintf("; and %d more peers", len(l.Links)-i)
			break
		}
		text += fmt.Sprintf("; %s to %s", units.FormatCopySpeed(e.MiBPerS*(1<<20)), e.Peer)
	}
	return text + fmt.Sprintf("; %d of %d migrations failed in the last 24 hours.", l.RecentFailed, l.RecentMigrations)
}
