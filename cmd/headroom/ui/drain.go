package ui

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"headroom/agent/api"
	"headroom/cmd/headroom/actions"
	"headroom/cmd/headroom/display"
)

// drainPreview is the dry run that is shown before a drain is confirmed.
type drainPreview struct {
	Summary string
	Fits    bool
	Table   display.Table
	Notes   []string

	// facts are the options, and which guests leave in which way. destinations are where they go.
	facts, destinations []string
}

// addDrainPreview begins with the options of the drain that is under way, unless the operator has chosen some.
func (b *askBody) addDrainPreview(ctx context.Context, client *api.Client, hasOptions bool) {
	running, err := client.Drain(ctx)
	isUnderWay := err == nil && running.Draining && !running.ForSleep
	if isUnderWay && !hasOptions {
		known := api.DrainRequest{Reason: running.Reason, WithDisks: running.WithDisks, Force: running.Forced, ForS: running.ForS}
		b.Arguments = b.WithDrainRequest(*cmp.Or(running.Options, &known))
	}

	b.Preview = previewDrain(ctx, client, b.Arguments)
	if isUnderWay { // its VMs leave while the operator reads
		b.Preview.facts, b.Preview.destinations = nil, nil
	}
	b.Preview.facts = append(b.Preview.facts, "hours="+b.Hours, "downtime="+b.Drain.MaxDowntimeMS, "at="+b.Drain.EmptyBy)
	b.Preview.facts = append(b.Preview.facts, b.Drain.Flags...)

	switch {
	case isUnderWay && running.Options == nil:
		b.State += " Its agent is too old to tell all options of that drain, so set them again."
	case isUnderWay:
		b.Preview.facts = append(b.Preview.facts, fmt.Sprint(*running.Options))
	}
}

// previewDrain does not fail, since an operator must be able to drain a host whose plan cannot be computed.
func previewDrain(ctx context.Context, client *api.Client, a actions.Arguments) *drainPreview {
	request, err := actions.NewDrainRequest(a)
	if err != nil {
		return &drainPreview{Summary: actions.DescribeError(err) + "."}
	}
	plan, err := client.PreviewDrain(ctx, request)
	if err != nil {
		return &drainPreview{Summary: "The plan is not available: " + actions.DescribeError(err) + "."}
	}
	moves := slices.Clone(plan.Moves)
	for i, m := range moves {
		if m.To == "" && !m.HasTimedOut {
			moves[i].To = "(stays)"
		}
	}

	p := &drainPreview{Fits: plan.Fits, Table: display.DrainColumns.Tabulate(moves, display.DescribeMissing(plan.Silent))}
	leaving := 0
	p.facts = append(p.facts, fmt.Sprint("fits=", plan.Fits))
	for _, m := range plan.Moves {
		if m.To != "" {
			leaving++
			p.destinations = append(p.destinations, m.VM+" to "+m.To)
		}
		p.facts = append(p.facts, fmt.Sprint(m.VM, m.To != "", m.Method, m.BackupLoss != "", m.NoReturn != ""))
	}
	p.Summary = fmt.Sprintf("%d of %s would leave, in about %s.", leaving, display.Count(len(plan.Moves), "VM"), display.Seconds(plan.TakesS))
	if plan.HasTimedOut() {
		p.Summary = "It is unknown how many VMs would leave."
	} else if leaving > 0 {
		p.Notes = append(p.Notes, fmt.Sprintf("For %s from %s: %s.", display.RoughDuration(plan.ForS), display.Minute(plan.Now.From), plan.Now.Describe()))
	}
	if plan.Others != nil {
		p.Notes = append(p.Notes, "Shut-off guests and containers stay on the host. `headroom drain --dry-run` lists them.")
	}
	p.Notes = append(p.Notes, plan.Explain()...)
	return p
}
