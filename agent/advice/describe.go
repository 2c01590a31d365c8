package advice

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/agent/records"
	"headroom/agent/state"
	"headroom/internal/blocker"
	"headroom/internal/names"
	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/packing"
	"headroom/planner/risk"
)

func describePlan(result *computedPlan, start *packing.Preview, missing []api.SilentHost) api.ClusterPlan {
	plan := api.ClusterPlan{At: start.Now.UTC(), Steps: []api.PlanStep{}, Hosts: []api.PlannedHost{}, Missing: missing,
		LosesFailover: result.WhyLosesFailover, IsTruncated: result.IsTruncated}
	plan.RestoresFailover = result.RestoresFailover && len(plan.Missing) == 0
	periods := map[planner.HostID]blocker.QuietPeriods{}
	for id, s := range start.Hosts {
		periods[id] = s.Quiet
	}
	for i := range result.Steps {
		step := describeStep(&result.Steps[i], result.After)
		step.QuietUntil = findQuietEnd(plan.At, &result.Steps[i], periods)
		addRelief(&step, findSourcePeak(plan.At, &result.Steps[i]))
		plan.Steps = append(plan.Steps, step)
	}
	plan.ID = api.PlanID(plan.ListMoves())
	for _, id := range start.IDs {
		s := &start.Hosts[id].Planning
		if name := s.Policy.OtherBalancer; name != "" {
			plan.Note = planner.DescribeOtherBalancer(cluster.CleanText(name, cluster.MaxName))
		}

		last := result.Stays[s.Host.ID]
		note := describeObstacle(s, last)
		hasStep := slices.ContainsFunc(result.Steps, func(step plannedStep) bool { return step.From == s.Host.ID || step.To == s.Host.ID })
		if note == "" && last.StaysUnbalanced && !hasStep {
			note = last.Reason
		}
		if kept := s.Host.DescribeKeptMemory(plan.At); note == "" && kept != "" {
			note = s.Host.Name + " " + kept
		}
		host := api.PlannedHost{Name: s.Host.Name, Note: cluster.CleanText(note, cluster.MaxText),
			Before: describeLoad(&s.Host), After: describeLoad(result.After[s.Host.ID])}
		if s.Host.Complete {
			host.Peaks = comparePeaks(&plan, &s.Host, result.After[s.Host.ID])
		}
		plan.Hosts = append(plan.Hosts, host)
	}
	if result.IsRepairCutOff {
		plan.Note = strings.TrimPrefix(plan.Note+". "+api.RepairCutOff, ". ")
	}
	slices.SortFunc(plan.Hosts, func(a, b api.PlannedHost) int { return names.Compare(a.Name, b.Name) })
	return plan
}

func describeStep(s *plannedStep, hosts map[planner.HostID]*planner.Host) api.PlanStep {
	d := &s.Decision
	step := api.PlanStep{Why: cluster.CleanText(records.DescribeCause(d), cluster.MaxText), Mode: cluster.CleanText(string(d.Mode), cluster.MaxName)}
	step.GainCS = finiteOrZero(d.Evaluation.Gain)
	step.CostCS = finiteOrZero(d.Evaluation.Cost.Total)
	step.Move = api.PlanMove{From: cluster.NewPlanName(s.From, hosts[s.From].Name), To: cluster.NewPlanName(s.To, hosts[s.To].Name),
		Purpose: api.Purpose(s.Cause), ForVM: string(s.ForVM), ForHost: string(s.ForHost),
		CopiesDisks: d.CopiesDisks, Repair: string(d.Repair)}
	for i, predicted := range s.Copies {
		vm := &s.VMs[i]
		step.Move.VMs = append(step.Move.VMs, cluster.NewPlanName(vm.ID, vm.Name))
		step.Bytes += predicted.Bytes
		step.CopyS += predicted.CopyTime.Seconds()
		step.DowntimeMS = max(step.DowntimeMS, float64(predicted.Blackout.Milliseconds()))
		step.AdviseOnly = cmp.Or(step.AdviseOnly, cluster.CleanText(findForbidden(vm), cluster.MaxText))
	}
	return step
}

// findQuietEnd returns until when quiet hours keep mode auto from starting a step; zero: they do not, or it always
// needs approval.
func findQuietEnd(now time.Time, s *plannedStep, periods map[planner.HostID]blocker.QuietPeriods) time.Time {
	if s.Repair != "" || s.CopiesDisks {
		return time.Time{}
	}

	var copyTime time.Duration
	for _, predicted := range s.Copies {
		copyTime += predicted.CopyTime
	}

	until := s.Cause.QuietUntil(now, copyTime, periods[s.From])
	if s.Cause.IsOptional() {
		until = blocker.LaterQuietEnd(until, s.Cause.QuietUntil(now, copyTime, periods[s.To]))
	}
	return until.UTC()
}

func finiteOrZero(value planner.CoreSeconds) float64 {
	return *cmp.Or(api.KnownOrNil(float64(value)), new(0.0))
}

func describeLoad(h *planner.Host) api.PlannedLoad {
	var load api.PlannedLoad
	load.VMs, _ = h.CountGuests()
	for i := range h.Incoming {
		if need := &h.Incoming[i].Need; need.Method != planner.MethodRestart && state.FindVM(h, need.VM) == nil {
			load.VMs++
		}
	}
	if !h.Complete {
		return load
	}
	var demand planner.Cores
	for i := range h.VMs {
		if !h.IsArriving(h.VMs[i].ID) {
			demand += h.VMs[i].NowCPU
		}
	}
	for i := range h.Incoming {
		demand += planner.Cores(new(h.Incoming[i].Need.Scenarios(time.Now())).At(units.CPU, risk.Present))
	}
	use := h.Use()
	load.Memory = api.KnownOrNil(use.MemoryShare())
	load.CPU = api.KnownOrNil(float64(demand / (h.Capacity.CPU - h.Reserve.CPU)))
	disk, network := new(h.WithAssumedDemand()).TrafficShares(time.Now())
	load.Disk, load.Network = api.KnownOrNil(disk), api.KnownOrNil(network)
	return load
}

// describeObstacle says why a host takes no part in the plan, or is left with a problem; empty: neither is the case.
func describeObstacle(s *packing.Planning, last planner.Decision) string {
	switch h := &s.Host; {
	case s.Frozen != "":
		return s.Frozen
	case last.Action == planner.ActionStuck, last.SitsOutPeak():
		return last.Reason
	case h.WhyClosed() != "":
		return "it takes no VMs: " + h.WhyClosed()
	case h.Avoided != "":
		return "it takes no VMs for load balancing: " + h.Avoided
	}
	for i := range s.Host.VMs {
		if vm := &s.Host.VMs[i]; vm.Assumed != "" {
			return "VMs without a current forecast stay, such as " + vm.Name
		}
	}
	return ""
}

func toPlannedMigration(m api.PlanMove) plannedMigration {
	return plannedMigration{VM: planner.VMID(m.VMs[0].ID), From: planner.HostID(m.From.ID), To: planner.HostID(m.To.ID),
		Cause: planner.Cause(m.Purpose), ForVM: planner.VMID(m.ForVM), ForHost: planner.HostID(m.ForHost),
		CopiesDisks: m.CopiesDisks, Repair: planner.Repair(m.Repair)}
}
