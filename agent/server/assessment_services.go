package server

import (
	"context"
	"fmt"
	"slices"
	"time"

	"headroom/agent/api"
)

// The services of a finished assessment take from its result what would take long, or would read the manager again.

type assessedStatus struct {
	api.StatusService
	assessment *assessment
	result     *api.AssessResult
	cluster    api.Cluster
}

type assessedHistory struct {
	api.HistoryService
	assessment *api.Assessment
}

type assessedPlans struct {
	api.PlanService
	assessment *api.Assessment
}

// newServices needs a result with a report. Afterwards the agents send no more requests to the manager.
// Without an audit log, the services take no commands.
func (s *assessment) newServices(ctx context.Context, result api.AssessResult) (api.Services, error) {
	if s.findUnclearMiB() > 0 { // a what-if may need it
		if _, err := s.surveyHopefully(ctx); err != nil {
			return api.Services{}, err
		}
	}

	for _, a := range s.agents {
		a.opts.Cluster.ServeReads()
	}

	services := s.agents[0].Services
	status := &assessedStatus{StatusService: services.Status, assessment: s, result: &result}
	status.cluster = services.Status.Cluster(ctx, 0)
	status.cluster.Name = s.recorded.Name
	status.cluster.Health, status.cluster.Capacity, status.cluster.Problems = api.Verdict{}, api.Verdict{}, nil
	for i := range status.cluster.Hosts {
		h := &status.cluster.Hosts[i]
		if h.Overview != nil { // these agents never plan
			h.Overview.NotReady = []string{}
		}

		recorded := slices.IndexFunc(result.Report.Hosts, func(r api.HostReport) bool { return r.Name == h.Name })
		if recorded >= 0 && h.Overview == nil {
			h.Problem = result.Report.Hosts[recorded].Problem
		}
	}

	s.recorded.Disconnect()

	services.Status = status
	services.History = assessedHistory{services.History, result.Report.Assessment}
	services.Plans = assessedPlans{services.Plans, result.Report.Assessment}
	services.Audit = nil

	return services, nil
}

func (s *assessedStatus) Cluster(context.Context, time.Duration) api.Cluster { return s.cluster }

func (s *assessedStatus) ClusterReport(context.Context, time.Duration) api.ClusterReport {
	return s.result.Report
}

func (s assessedPlans) ComputePlan(context.Context) (api.ClusterPlan, error) {
	a := s.assessment
	if a.Plan == nil {
		return api.ClusterPlan{}, fmt.Errorf("%w: %s", api.ErrConflict, a.PlanProblem)
	}

	return *a.Plan, nil
}

func (s assessedHistory) SizeFindings(ctx context.Context, vms []string) api.SizeFindings {
	a := s.assessment
	_, _, growing := a.ListGuests()

	return api.SizeFindings{
		Oversized:      a.Oversized,
		Undersized:     a.Undersized,
		Idle:           a.Idle,
		Growing:        growing,
		Judged:         s.HistoryService.SizeFindings(ctx, vms).Judged,
		UnjudgedMemory: a.UnjudgedMemory,
		Missing:        a.Missing,
	}
}

func (s *assessedStatus) Capacity(ctx context.Context, query api.CapacityQuery) (api.Capacity, error) {
	if query.Scenario.IsZero() {
		return s.result.Capacity, nil
	}

	changed := api.AssessResult{Findings: s.result.Findings}
	err := s.assessment.checkCapacity(ctx, query.Scenario, &changed)

	return changed.Capacity, err
}
