package main

import (
	"context"
	"errors"
	"io"
	"slices"

	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
)

// rulesOutput adds to the rules those that HA may break.
type rulesOutput struct {
	api.RuleReport
	api.RuleBreaches

	// WhyBreachesUnknown is empty if the agent has answered, or is too old to.
	WhyBreachesUnknown string `json:"breaches_unknown,omitempty"`
}

// addBreaches takes the UUID of a VM, or "" for all.
func (o *rulesOutput) addBreaches(ctx context.Context, client *api.Client, id string) {
	found, err := client.ListRuleBreaches(ctx)
	if err != nil && !errors.Is(err, api.ErrNotFound) {
		o.WhyBreachesUnknown = err.Error()
	}

	found.Items = slices.DeleteFunc(found.Items, func(b api.RuleBreach) bool { return id != "" && b.VM != id })
	if len(found.Items) > 0 {
		o.RuleBreaches = found
	}
}

func (o *rulesOutput) writeBreaches(w io.Writer) {
	if o.WhyBreachesUnknown != "" {
		cli.WriteRow(w, "It is not known whether HA would keep these rules: "+o.WhyBreachesUnknown)
	}

	var lines []string
	for _, breach := range o.Items {
		lines = append(lines, breach.Describe())
	}

	if len(lines) > 0 && len(o.HACommands) == 0 {
		lines = append(lines, display.AdviseOnBreaches)
	}

	writeSection(w, "Rules that HA may break", lines)
	writeSection(w, "To give HA its own rules, which migrate nothing, run on any node", o.HACommands)
}
