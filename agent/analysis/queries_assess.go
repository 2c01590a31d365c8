package analysis

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/agent/platform"
	"headroom/agent/state"
	"headroom/planner"
)

var (
	loadMethod      = method[assessedHost]{"history-load", (*Service).answerLoad}
	displacedMethod = method[displacedLoad]{"history-displaced", (*Service).answerDisplaced}
)

// Assess gathers and computes the cluster-wide part of the report, for a period that ends now. plan may be nil.
func (s *Service) Assess(ctx context.Context, p api.Period, plan *api.ClusterPlan) *api.Assessment {
	g := newFineGrid(p, coarseStep)
	var vms []*assessedVM
	var loads []hostAnswer[assessedHost]
	var withoutVMs, withoutLoad []api.SilentHost
	var incidents api.IncidentList
	var gathering, loading sync.WaitGroup
	gathering.Go(func() { vms, withoutVMs = s.gatherVMs(ctx, request{Grid: newFineGrid(p, 0), ForSizing: true}) })
	gathering.Go(func() { incidents, _ = s.Incidents(ctx, "", s.chooseIncidentPeriod(p)) }) // only the search for a guest can fail
	loading.Go(func() { loads, withoutLoad = loadMethod.askAll(ctx, s, request{Grid: g}) })
	a := s.gatherActivity(ctx, newFineGrid(p, 0))
	loading.Wait()

	var hosts []assessedHost
	for _, load := range loads {
		load.answer.Name = load.host
		hosts = append(hosts, load.answer)
	}
	displaced, withoutDisplaced := s.gatherDisplaced(ctx, g, hosts, findStays(a.Migrations, g.End()))
	gathering.Wait()
	if len(withoutDisplaced) > 0 || !hasAllHosts(hosts, displaced) {
		displaced = nil // a part of the migrations could show any benefit
	}
	compareWithoutHeadroom(a, g, hosts, displaced)
	if plan != nil {
		s.addPlan(ctx, a, *plan, g, hosts)
	}
	assessVMs(a, vms, p.To)
	if len(withoutLoad) == 0 {
		if history, missing := s.GatherLevels(ctx); len(missing) == 0 {
			a.Trend = findMemoryTrend(hosts, history, p.To)
		}
	}
	slices.Reverse(a.Migrations)
	a.Incidents = incidents.Incidents
	if s.opts.ListFailures != nil {
		a.Failures = s.opts.ListFailures(ctx, "", p)
	}
	for _, m := range slices.Concat(withoutVMs, withoutLoad, withoutDisplaced, incidents.Missing) {
		if !slices.Contains(a.Missing, m) {
			a.Missing = append(a.Missing, m)
		}
	}
	return a
}

// chooseIncidentPeriod returns the last week of a period. An assessment is made once, so it takes the whole month.
func (s *Service) chooseIncidentPeriod(p api.Period) api.Period {
	longest := api.IncidentAge
	if s.opts.Recorded != nil {
		longest = api.MaxIncidentPeriod
	}
	return api.Period{From: p.To.Add(-min(p.To.Sub(p.From), longest)), To: p.To}
}

// addPlan adds the cluster's plan, and what it would have saved in the period.
func (s *Service) addPlan(ctx context.Context, a *api.Assessment, plan api.ClusterPlan, g timeGrid, hosts []assessedHost) {
	a.Plan = &plan
	a.Advice = mergeAdvice(a.Advice, &plan)
	displaced, missing := s.gatherDisplaced(ctx, g, hosts, findPlannedStays(&plan, g))
	if len(displaced) > 0 && len(missing) == 0 && hasAllHosts(hosts, displaced) {
		a.PlanBenefit = compareWithPlan(g, hosts, displaced)
	}
}

func hasAllHosts(hosts []assessedHost, displaced map[displacement]displacedLoad) bool {
	isKnown := map[string]bool{}
	for _, h := range hosts {
		isKnown[h.Name] = h.Cores > 0
	}
	for d := range displaced {
		if !isKnown[d.Actual] || !isKnown[d.Home] {
			return false
		}
	}
	return true
}

// gatherActivity returns an assessment with the advice, and with the migrations oldest first.
func (s *Service) gatherActivity(ctx context.Context, g timeGrid) *api.Assessment {
	answers, missing := activityMethod.askAll(ctx, s, request{Grid: g})
	a := &api.Assessment{Advice: []api.Advice{}, Missing: missing}
	var lists []migrationList
	for _, answer := range answers {
		lists = append(lists, answer.answer.Migrations)
		a.Advice = append(a.Advice, answer.answer.Advice...)
		a.Missing = addOmitted(a.Missing, answer.host, answer.answer.Migrations.Omitted, "oldest migrations")
	}
	a.Migrations = mergeMigrations(lists)
	rankOf := map[api.AdviceState]int{api.AdviceStanding: -1}
	slices.SortStableFunc(a.Advice, func(a, b api.Advice) int {
		return cmp.Or(cmp.Compare(rankOf[a.State], rankOf[b.State]), b.Last.Compare(a.Last))
	})
	return a
}

// displacedDemand has the demand of the VMs of each displacement.
type displacedDemand = map[displacement]displacedLoad

// gatherDisplaced asks the hosts of displaced VMs for their demand.
func (s *Service) gatherDisplaced(ctx context.Context, g timeGrid, loads []assessedHost, stays map[displacement][]hostStay) (
	displaced displacedDemand, missing []api.SilentHost) {
	displaced = displacedDemand{}
	metrics := listScarceMetrics(loads)
	byHost := map[planner.HostID][]displacement{}
	for d := range stays {
		displaced[d] = displacedLoad{}
		if h, err := s.findHost(d.Actual); err != nil {
			missing = append(missing, api.SilentHost{Host: d.Actual, Problem: err.Error()})
		} else {
			byHost[h.ID] = append(byHost[h.ID], d)
		}
	}
	targets := cluster.Select(s.listHosts(), slices.Collect(maps.Keys(byHost))...)
	replies := cluster.AskAll(ctx, targets, callTimeout, func(ctx context.Context, h cluster.Host) (displacedDemand, error) {
		part := displacedDemand{}
		for _, d := range byHost[h.ID] {
			answer, err := displacedMethod.callHost(ctx, s, h, request{Grid: g, Stays: stays[d], Metrics: metrics})
			if err != nil {
				return nil, err
			}
			part[d] = answer
		}
		return part, nil
	})
	for _, part := range replies.ListAnswers() {
		maps.Copy(displaced, part)
	}
	return displaced, append(missing, replies.ListMissing()...)
}

func (s *Service) answerLoad(_ context.Context, r request) (assessedHost, error) {
	v := s.opts.View()
	h := assessedHost{Cores: v.Resources.Processor.Cores, Overcommit: max(1, v.Host.MemoryOvercommit), Load: newHostLoad(r.Grid)}
	h.MemoryMiB = float64(v.Host.Capacity.Memory - v.Host.Reserve.Memory)
	for _, pages := range v.Host.HugePages {
		h.MemoryMiB += float64(pages.Memory)
	}
	for i := range v.VMs {
		if vm := &v.VMs[i]; vm.Domain.State == platform.Running {
			h.AllocatedMiB += vm.AllocatedMiB()
		}
	}
	for i := range v.Host.VMs {
		h.UnneededMiB += float64(v.Host.VMs[i].Memory - v.Host.VMs[i].NeededMemory())
	}

	table, err := s.reader.ReadHost(r.Grid, append(listResourceMetrics(), MetricDemand, api.MetricCPU, api.MetricCPUWait)...)
	if err != nil {
		return h, err
	}
	demand, own := table.Measured[MetricDemand], table.Measured[api.MetricHostCPU]
	for step := range table.Seconds {
		h.Load.AddDemand(step, demand.Mean.At(step), demand.Peak.At(step), 1)
		h.Load.AddDemand(step, own.Mean.At(step), own.Peak.At(step), 1)
	}

	busy := addValues(table.Measured[api.MetricCPU].Mean, own.Mean)
	h.PeakCPUUse = api.KnownOrNil(min(1, findQuantile(busy, 1)/v.Resources.Processor.Threads))
	if machine := v.DescribeMachine(); machine.IsKnown() {
		h.MemoryUse = &machine.MemoryUse
	}
	h.IsSimulated = s.opts.IsSimulated
	h.Limits = findLimits(v)
	h.Resources = metricMeans{}
	for _, metric := range listResourceMetrics() {
		h.Resources[metric] = table.Measured[metric].Mean
	}
	h.Resources.Compact()
	h.Wait = table.Measured[api.MetricCPUWait].Mean
	h.Seconds = table.Seconds
	return h, nil
}

// stayReaders is how many VMs one request reads at a time. Their demand is most of what a report reads.
const stayReaders = 4

func (s *Service) answerDisplaced(ctx context.Context, r request) (displacedLoad, error) {
	out := newDisplaced(r.Grid, r.Metrics)
	metrics := append(slices.Collect(maps.Keys(out.Resources)), MetricDemand)
	if slices.Contains(metrics, api.MetricLostDisk) {
		metrics = append(metrics, sharedWaitMetrics...)
	}
	earliest := r.Grid.Len
	for _, stay := range r.Stays {
		first, _ := r.Grid.StepsWithin(stay.From, stay.To)
		earliest = min(earliest, first)
	}
	hostSeconds, err := s.reader.ReadHostSeconds(timeGrid{From: r.Grid.StartOf(earliest), Step: r.Grid.Step, Len: r.Grid.Len - earliest})
	if err != nil {
		return out, err
	}
	var mu sync.Mutex // guards the series of out
	addStay := func(stay hostStay) error {
		first, end := r.Grid.StepsWithin(stay.From, stay.To)
		g := timeGrid{From: r.Grid.StartOf(first), Step: r.Grid.Step, Len: max(0, end-first)}
		table, err := s.reader.ReadVM(stay.VM, g, metrics...)
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		for step, seconds := range table.Seconds {
			share := min(1, seconds/hostSeconds.At(first+step-earliest))
			out.AddVM(table.Measured, first, step, share)
		}
		return nil
	}
	var readers errgroup.Group
	readers.SetLimit(stayReaders)
	for _, stay := range r.Stays {
		if ctx.Err() != nil {
			break
		}
		readers.Go(func() error { return addStay(stay) })
		if vm := state.FindVM(&s.opts.View().Host, planner.VMID(stay.VM)); vm != nil && !stay.To.Before(r.Grid.End()) {
			out.MemoryMiB += float64(vm.Memory)
		}
	}
	err = readers.Wait()
	out.Resources.Compact()
	return out, cmp.Or(err, ctx.Err())
}
