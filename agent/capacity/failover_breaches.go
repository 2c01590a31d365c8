package capacity

import (
	"context"

	"headroom/agent/api"
	"headroom/internal/ha"
	"headroom/planner/packing"
)

// ListRuleBreaches answers that part of Capacity, without the guests' demand.
func (s *FailoverChecker) ListRuleBreaches(ctx context.Context) (api.RuleBreaches, error) {
	ctx, cancel := context.WithTimeout(ctx, CompareTime)
	defer cancel()

	reports, err := s.surveyor.Gather(ctx, s.opts.Hosts.ListPeers(), packing.Query{OfLeaving: true, Devices: true})
	if err != nil {
		return api.RuleBreaches{}, err
	}

	recovery, commands := s.surveyor.NewComparer(&reports, nil).NewCluster(ctx).AdviseOnRecovery()

	out := api.RuleBreaches{Items: describeBreaches(recovery.Breaches)}
	if len(out.Items) > 0 && len(reports.Unreachable) == 0 { // else the rules would leave out the missing hosts
		out.HACommands = commands
	}

	return out, nil
}

func describeBreaches(breaches []ha.Breach) (out []api.RuleBreach) {
	for _, b := range breaches[:min(len(breaches), api.MaxList)] {
		reason := "which its rules forbid"

		switch b.Kind {
		case ha.BesideRival:
			reason = "against its anti-affinity to " + b.Other
		case ha.WithoutCompanion:
			reason = "and " + b.Other + " elsewhere, against their affinity"
		}

		out = append(
			out,
			api.RuleBreach{VM: b.Guest.VM, Name: b.Guest.Name, FailedHost: b.From.Host, Host: b.To, Reason: reason},
		)
	}

	return out
}
