package server

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"headroom/agent/api"
	"headroom/agent/capacity"
	"headroom/agent/recording"
	"headroom/agent/records"
	"headroom/agent/state"
	"headroom/internal/blocker"
	"headroom/planner"
	"headroom/planner/packing"
)

// RecordedAgent is the agent of one host in an assessment. It never runs, and has published one view of a recording.
type RecordedAgent struct {
	*Source
	Services api.Services
	Placer   *capacity.Placer
	Recorded *recording.Host
	// PublishView reads Recorded again, and Published returns the result.
	PublishView func(context.Context)
	Published   func() *state.Snapshot
}

type assessment struct {
	recorded *recording.Cluster
	// agents are those of the hosts that could be read. The first one gathers the answers.
	agents []RecordedAgent

	// checking guards the surveys. The hopeful one is taken when it is first needed.
	checking          sync.Mutex
	cautious, hopeful *capacity.Survey
}

// Assess answers for a cluster without installed agents. It needs at least one agent.
func Assess(
	ctx context.Context,
	r api.AssessRequest,
	recorded *recording.Cluster,
	agents []RecordedAgent,
) (out api.AssessResult, err error) {
	s := &assessment{recorded: recorded, agents: agents}
	if r.Place != nil {
		out.Placements, err = s.placeVMs(ctx, *r.Place)
		return out, err
	}

	r.NoteProgress("Checking N+1 and the runway")
	if s.cautious, err = s.agents[0].opts.Surveyor.TakeSurvey(ctx, capacity.ForCapacity); err != nil {
		return out, err
	}

	for _, a := range agents {
		if a.Recorded.UnclearMiB > 0 {
			s.cautious.MarkUnclearMemory(a.Recorded.Name)
		}
	}

	out.Findings = s.listFindings(ctx)
	if err := s.checkCapacity(ctx, r.Scenario, &out); err != nil {
		return out, err
	}

	if r.ReportPeriod > 0 {
		r.NoteProgress("Planning migrations and checking the guests' sizes")
		out.Report = s.buildReport(ctx, r.ReportPeriod)
	}

	if r.WantsServices {
		out.Services, err = s.newServices(ctx, out)
	}

	return out, cmp.Or(ctx.Err(), err)
}

func (s *assessment) buildReport(ctx context.Context, back time.Duration) api.ClusterReport {
	now := time.Now().UTC()
	back = min(back, max(time.Hour, now.Sub(s.recorded.DetailedSince)))
	out := api.ClusterReport{At: now, From: now.Add(-back), Name: s.recorded.Name}
	plan, errPlan := s.agents[0].opts.Advisor.ComputePlan(ctx)
	out.Assessment = s.agents[0].assessHistory(ctx, api.Period{From: out.From, To: now}, plan, errPlan)
	if out.Assessment.PlanBenefit != nil { // the statistics do not say where each guest ran
		out.Assessment.PlanBenefit = &api.Benefit{}
	}

	for _, h := range s.recorded.Hosts {
		if h.HasAssumedDemand && out.Assessment.Plan != nil {
			withdrawCPUFigures(out.Assessment.Plan, h.Name)
		}

		part := api.HostReport{Name: h.Name}
		if h.Failure != nil {
			part.Problem = h.Failure.Error()
		} else { // no agent has measured or migrated
			part.Report = &api.Report{
				At:    now,
				From:  out.From,
				Mode:  string(planner.ModeAdvise),
				Moves: []api.ReportedMove{},
			}
		}

		out.Hosts = append(out.Hosts, part)
	}

	return out
}

// withdrawCPUFigures keeps a plan from stating the assumed demand of a host's guests as their load.
func withdrawCPUFigures(plan *api.ClusterPlan, host string) {
	i := slices.IndexFunc(plan.Hosts, func(h api.PlannedHost) bool { return h.Name == host })
	if i < 0 {
		return
	}

	h := &plan.Hosts[i]
	h.Before.CPU, h.After.CPU = nil, nil

	if h.Peaks != nil {
		h.Peaks.CPU = nil
	}
}

func (s *assessment) listFindings(ctx context.Context) api.AssessFindings {
	out := api.AssessFindings{
		Platform:     s.recorded.Platform,
		Immobile:     []api.ImmobileGuest{},
		FullStorages: s.recorded.FullStorages,
	}
	out.PressureLimits = s.recorded.PressureLimits
	for _, h := range s.recorded.Hosts {
		out.Hosts = append(out.Hosts, h.Name)
	}

	for _, a := range s.agents {
		v := a.Published()
		for i := range v.VMs {
			dom := &v.VMs[i].Domain
			if dom.IsContainer() {
				out.Containers++
			} else {
				out.VMs++
			}

			if why := s.explainImmobile(ctx, &v.Host, planner.VMID(dom.ID)); why != "" {
				out.Immobile = append(
					out.Immobile,
					api.ImmobileGuest{Name: dom.Name, Host: a.opts.Name, IsContainer: dom.IsContainer(), Reason: why},
				)
			}
		}
	}

	return out
}

// explainImmobile says why a guest cannot migrate whatever the free capacity; empty: it can, or a missing host may take it.
// The assessment's own token need not be allowed to migrate, and containers are counted apart.
func (s *assessment) explainImmobile(ctx context.Context, source *planner.Host, id planner.VMID) (why string) {
	vm := state.FindVM(source, id)
	blockers := vm.FindBlockers(blocker.Drain).KeepLasting().Without(blocker.AdviseOnly, blocker.Container)

	switch {
	case len(blockers) > 0:
		return blockers.FormatFirst()
	case vm.Policy.Pin == planner.PinHere:
		return "it is pinned to its host"
	case len(s.agents) < len(s.recorded.Hosts):
		return ""
	}

	need := (&packing.VM{Need: packing.RequirementsOf(vm), Devices: packing.DevicesOf(vm)}).NeedWithDevices()
	need.From = source.ID
	for _, a := range s.agents {
		if a.opts.ID == source.ID {
			continue
		}

		refusals, _ := a.opts.Cluster.SurveyNeed(ctx, need)
		if len(refusals) == 0 {
			return ""
		}

		why = cmp.Or(why, fmt.Sprintf("no other host can run it (%s: %s)", a.opts.Name, records.JoinRefusals(refusals)))
	}

	return why
}
