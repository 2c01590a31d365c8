package capacity

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/agent/trend"
	"headroom/internal/names"
	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/packing"
)

const (
	// One host computes the runway for health and the metrics: firstRunway after its start, and later every runwayInterval.
	firstRunway    = 10 * time.Minute
	runwayInterval = 2 * time.Hour
)

// resolveScenario finds the hosts and the VM that a scenario names, and completes its description of new hosts.
func resolveScenario(asked *api.Scenario, reports []*packing.HostReport, allocated planner.MiB) (packing.Scenario, error) {
	share := asked.GrowthPercent / 100
	s := packing.Scenario{Hosts: asked.AddHosts, VMs: asked.AddVMs, CPUGrowth: share, MoreMemory: allocated * planner.MiB(share)}
	s.HostSize = planner.Capacity{CPU: planner.Cores(asked.HostCores), Memory: planner.MiB(asked.HostMemoryMiB)}
	nameHost := func(report **packing.HostReport) (name, id string) { return (*report).Name, string((*report).ID) }
	for _, name := range asked.Without {
		report, err := findOne("reachable host", "cluster", reports, name, nameHost)
		if err != nil {
			return s, err
		}
		s.Without = append(s.Without, report.ID)
	}
	if s.Hosts == 0 && len(listRemaining(reports, s)) == 0 {
		return s, fmt.Errorf("%w: no host would be left", api.ErrInvalid)
	}
	if s.Hosts > 0 {
		largest := slices.MinFunc(reports, compareSizes)
		model, err := findOne("reachable host", "cluster", reports, cmp.Or(asked.HostLike, string(largest.ID)), nameHost)
		if err != nil {
			return s, err
		}
		s.HostLike, asked.HostLike = model.ID, model.Name
		asked.HostCores = cmp.Or(asked.HostCores, float64(model.Size().CPU))
		asked.HostMemoryMiB = cmp.Or(asked.HostMemoryMiB, float64(model.Memory))
	}
	if s.VMs == 0 {
		return s, nil
	}
	var vms []packing.VM
	for _, report := range reports {
		vms = append(vms, slices.DeleteFunc(slices.Clone(report.VMs), func(vm packing.VM) bool { return vm.Arrives })...)
	}
	nameVM := func(vm *packing.VM) (name, id string) { return vm.Need.Name, string(vm.Need.VM) }
	hasReference := func(vm packing.VM) bool { return names.MatchesReference(vm.Reference, asked.VMLike) }
	if i := slices.IndexFunc(vms, hasReference); i >= 0 && len(names.Find(vms, asked.VMLike, nameVM)) == 0 {
		s.VMLike = vms[i].Need.VM
		return s, nil
	}
	model, err := findOne("running VM", "vms --all", vms, asked.VMLike, nameVM)
	s.VMLike = model.Need.VM
	return s, err
}

func findOne[T any](kind, listCommand string, items []T, written string, keys func(*T) (name, id string)) (none T, err error) {
	found := names.Find(items, written, keys)
	switch len(found) {
	case 0:
		return none, fmt.Errorf("%w: no %s is named %.80q; `headroom %s` lists them", api.ErrNotFound, kind, written, listCommand)
	case 1:
		return items[found[0]], nil
	}
	return none, fmt.Errorf("%w: %.80q matches more than one %s: give its ID", api.ErrInvalid, written, kind)
}

func listRemaining(reports []*packing.HostReport, s packing.Scenario) []*packing.HostReport {
	return slices.DeleteFunc(slices.Clone(reports), func(report *packing.HostReport) bool { return slices.Contains(s.Without, report.ID) })
}

// ListPeaks compares the peaks of the stored history, or the present demand of a cluster, with some hosts.
func (s *FailoverChecker) ListPeaks(ctx context.Context, present *packing.Cluster, left packing.Remainder) []api.StoredPeak {
	history, _ := s.opts.GatherLevels(ctx) // the others have copies of a missing host's
	return raiseToPresent(history.ListPeaks(left), present, time.Now())
}

// raiseToPresent replaces the CPU peak if the demand is higher now. The history has only the means of complete hours.
func raiseToPresent(peaks []api.StoredPeak, present *packing.Cluster, now time.Time) []api.StoredPeak {
	const roundingCores = 0.05

	cores := float64(present.SumPresentCores())
	for i, peak := range peaks {
		if peak.Resource == api.ResourceCPU && cores > peak.Level+roundingCores {
			peaks[i].Level, peaks[i].At = cores, now.UTC()
		}
	}
	return peaks
}

// computeRunway returns the runway for an answer that has the losses, the remedy and the storage.
func (s *FailoverChecker) computeRunway(ctx context.Context, q *capacityQuery, c *api.Capacity) *api.Runway {
	in := runwayInput{
		Now:        q.reports.findPresent(),
		Reports:    listRemaining(q.reports.Received, q.scenario),
		AddedShare: q.addedShare,
		History:    q.history,
		Expected:   q.present.ExpectCPU(),
		Storage:    c.Storage,
		Remedy:     c.Remedy,
		Repair:     q.repair,
		Cordoned:   q.cordoned,
	}
	if c.Scenario == nil {
		in.SettleAdvice = func(fresh runwayAdvice) runwayAdvice { return s.settleAdvice(ctx, fresh) }
	}

	missing := slices.Concat(q.reports.Unreachable, q.withoutHistory)
	refused := listRefusedVMs(c.Hosts)
	closed := slices.IndexFunc(in.Reports, s.isClosedForNow)
	switch asleep := s.opts.Hosts.ListSleepingNames(); {
	case len(asleep) > 0:
		in.WhyUnknown = "sleeping hosts do not report their history: " + names.ListFew(asleep)
	case len(missing) > 0:
		in.WhyUnknown = fmt.Sprintf("%s is missing (%s)", missing[0].Host, missing[0].Problem)
	case closed >= 0:
		in.ClosedHost = in.Reports[closed].Name
	case len(refused) > 0:
		in.WhyUnknown = "N+1 is not met whatever the growth, because no other host may run " + names.ListFew(refused)
	}

	limited, cancel := context.WithTimeout(ctx, runwayTime)
	defer cancel()
	judged := q.askUntil(limited)
	in.Cluster = judged.WithOffGuests().AtMeasuredUse()
	in.Cluster.Cluster = in.Cluster.WithoutShortReservations()
	in.IsLate = func() bool { return limited.Err() != nil }
	out := computeRunway(in)

	switch { // the runway leaves out the recent load and short reservations, and N+1 does not
	case out.Margin == nil:
	case !c.LacksCapacity():
		out.Margin = confirmMargin(*out.Margin, judged, in.IsLate)
	case out.RepairMigrations > 0:
	case c.HoldsAtMeasuredUse():
		out.Margin = confirmMargin(*out.Margin, judged.AtMeasuredUse(), in.IsLate)
	default:
		out.Margin = &api.GrowthMargin{}
	}
	return out
}

// isClosedForNow reports whether a host will take VMs again, so that a runway without it would advise a needless purchase.
// A cordoned host is excluded, like one that is drained for more than a day. One whose reserve takes all its memory never had capacity.
func (s *FailoverChecker) isClosedForNow(report *packing.HostReport) bool {
	h, _ := cluster.Find(s.opts.Hosts.List(), string(report.ID))
	return report.Closed != "" && h.Admission != api.AdmissionCordoned && report.Memory > 0 && !isDrainedForLong(report.Absence)
}

func isDrainedForLong(a *packing.Absence) bool {
	return a != nil && a.BeginsIn == 0 && !a.OrderedAt.IsZero() && time.Since(a.OrderedAt)+a.EndsIn > units.Day
}

// listRefusedVMs names the VMs that break N+1 because of rules or incompatible hosts.
func listRefusedVMs(losses []api.Loss) (refused []string) {
	for _, l := range losses {
		for _, vm := range l.Homeless {
			if vm.IsBound && !vm.IsTied {
				refused = append(refused, vm.Name)
			}
		}
	}
	return refused
}

// refreshRunway renews the result of LatestRunway.
func (s *FailoverChecker) refreshRunway(ctx context.Context) { s.noteRunway(s.findWatchedRunway(ctx)) }

func (s *FailoverChecker) noteRunway(found *api.Runway) {
	s.runway.Store(found)

	// A host sleeps only while it is not needed, so the runway is known again before it matters.
	isUnknown := found != nil && found.Reason != "" && found.State != api.RunwayNoHistory && len(s.opts.Hosts.ListSleepingNames()) == 0
	if isUnknown {
		s.unknownRunways.Add(1)
	} else {
		s.unknownRunways.Store(0)
	}
}

// WhyRunwayStaysUnknown returns the reason of the latest runway, if earlier ones were unknown too. A maintenance may take a day.
func (s *FailoverChecker) WhyRunwayStaysUnknown() string {
	patience := runwayInterval
	if slices.ContainsFunc(s.opts.Hosts.List(), cluster.Host.IsDraining) {
		patience = units.Day
	}

	latest, unknownFor := s.runway.Load(), time.Duration(s.unknownRunways.Load()-1)*runwayInterval
	if latest == nil || unknownFor < patience {
		return ""
	}
	return latest.Reason
}

// findWatchedRunway spares the hosts the capacity check while the history is too short for a trend.
func (s *FailoverChecker) findWatchedRunway(ctx context.Context) *api.Runway {
	if s.opts.GatherLevels == nil || s.findWatcher(s.opts.Hosts.ListLivePeers()) != s.opts.ID {
		return nil
	}
	history, missing := s.opts.GatherLevels(ctx)
	if trend.FitTrend(history.Cores).Days < trend.TrendDays {
		return nil
	}

	takeSurvey := func(ctx context.Context, detail Detail) (*Survey, error) {
		survey, err := s.surveyor.TakeSurvey(ctx, detail) // an agent that nobody asks keeps none
		if err == nil {
			survey.KeepAnswer(levelsKey{}, levels{history, missing})
		}
		return survey, err
	}

	capacity, _ := s.checkCapacity(ctx, api.CapacityQuery{SpareHosts: api.SpareHostsNever}, takeSurvey) // after an error it has no runway
	return capacity.Runway
}

// LatestRunway returns the runway of the cluster; nil: another host watches it, or it is not known.
func (s *FailoverChecker) LatestRunway() *api.Runway { return s.runway.Load() }
