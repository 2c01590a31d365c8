package ui

import (
	"context"
	"strings"

	"headroom/agent/api"
	"headroom/cmd/headroom/actions"
	"headroom/cmd/headroom/display"
)

// modeSwitch shows the modes of the hosts, and offers the others to an operator.
type modeSwitch struct {
	Text  string
	Links []action
}

func newModeSwitch(c *api.Cluster, reach actions.Reach) modeSwitch {
	hostsByMode := map[string]int{}
	for _, h := range c.Hosts {
		if h.Overview != nil {
			hostsByMode[h.Overview.Mode]++
		}
	}
	reach.Own = "" // the local socket cannot set the mode of all hosts
	var parts []string
	var links []action
	for _, mode := range []string{"advise", "approve", "auto"} {
		count := hostsByMode[mode]
		if count > 0 {
			parts = append(parts, mode+" on "+display.Count(count, "host"))
		}
		if count == 0 || len(hostsByMode) > 1 {
			links = append(links, offerAction(reach, "Switch to "+mode+"…", display.ActionSetMode, actions.Arguments{What: mode})...)
		}
	}
	return modeSwitch{Text: strings.Join(parts, ", "), Links: links}
}

// autoPreview is what mode auto would do now.
type autoPreview struct {
	display.Plan
	Cards     []stepCard
	More      int
	Gap       gap
	Terraform string
	// IsComplete is false if the plan leaves out hosts or steps.
	IsComplete bool

	// facts are the VMs that would migrate, and destinations where they would go.
	facts, destinations []string
}

func (s *Server) previewAuto(ctx context.Context) *autoPreview {
	const maxCards = 10
	preview := &autoPreview{Terraform: api.TerraformHint}
	plan, err := s.opts.Client.ClusterPlan(ctx)
	if err != nil {
		preview.Gap = gap{Text: "The plan is missing: " + actions.DescribeError(err) + "."}
		preview.facts = []string{"no plan"}
		return preview
	}

	preview.IsComplete = len(plan.Missing) == 0 && !plan.IsTruncated
	for _, m := range plan.ListMoves() {
		for _, vm := range m.VMs {
			preview.facts = append(preview.facts, vm.ID)
			preview.destinations = append(preview.destinations, vm.ID+" to "+m.To.ID)
		}
	}

	preview.Plan, preview.Cards = display.DescribePlan(&plan), listStepCards(&plan)
	preview.More = max(0, len(preview.Cards)-maxCards)
	preview.Cards = preview.Cards[:len(preview.Cards)-preview.More]
	return preview
}
