package capacity

import (
	"context"
	"encoding/json"
	"slices"

	"headroom/agent/records"
	"headroom/agent/safety"
	"headroom/internal/ha"
	"headroom/planner"
	"headroom/planner/packing"
)

// startRefusals are those for which a guest would not start. The others concern rules, migrations or the moment.
var startRefusals = []planner.RefusalKind{planner.RefuseCPUModel, planner.RefuseMachineType, planner.RefuseHardware,
	planner.RefusePool, planner.RefuseDisk, planner.RefuseNetwork, planner.RefuseNUMA}

// compareStart answers whether this host could start a guest that HA sends here.
func (s *Surveyor) compareStart(ctx context.Context, need planner.Need) compareAnswer {
	refusals, _ := s.opts.Cluster.SurveyNeed(ctx, need)
	refusals = slices.DeleteFunc(refusals, func(r planner.Refusal) bool { return !slices.Contains(startRefusals, r.Kind) })
	return compareAnswer{Problem: records.JoinRefusals(refusals), IsStart: true}
}

// startKey is the JSON of what a guest needs to start. Most guests of a site share theirs.
type startKey string

func reduceToStart(vm *packing.VM) (planner.Need, startKey) {
	need := safety.ReduceToStart(vm.NeedWithDevices())
	key, _ := json.Marshal(need) // it has come as JSON
	return need, startKey(key)
}

// checkStarts is a packing.StartCheck. It asks the hosts once about each different need.
func (c *Comparer) checkStarts(ctx context.Context, vms []*packing.VM) []map[planner.HostID]ha.Refusal {
	out := make([]map[planner.HostID]ha.Refusal, len(vms))
	var targets []planner.HostID
	var requests []compareRequest
	var results []map[planner.HostID]ha.Refusal

	for i, vm := range vms {
		if vm.Devices == nil {
			continue
		}

		need, key := reduceToStart(vm)
		if c.starts[key] == nil {
			c.starts[key] = map[planner.HostID]ha.Refusal{}
			for _, report := range c.g.Received {
				if report.HA != nil {
					targets, requests = append(targets, report.ID), append(requests, compareRequest{Need: need, IsStart: true})
					results = append(results, c.starts[key])
				}
			}
		}
		out[i] = c.starts[key]
	}

	for k, answer := range c.s.askCompare(ctx, targets, requests) {
		c.noteFailure(answer)
		results[k][targets[k]] = ha.Refusal{Text: answer.Problem, IsUnchecked: !answer.IsStart}
	}
	return out
}
