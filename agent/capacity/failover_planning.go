package capacity

import (
	"context"
	"fmt"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/agent/trend"
	"headroom/internal/names"
	"headroom/internal/units"
	"headroom/planner/packing"
)

const (
	// One host computes the runway for health and the metrics: firstRunway after its start, and later every runwayInterval.
	firstRunway    = 10 * time.Minute
	runwayInterval = 2 * time.Hour
)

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
		AddedMiB:   float64(q.addedMemory),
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
	in.Cluster = prepareForRunway(judged)
	in.IsLate = func() bool { return limited.Err() != nil }
	in.AddHosts = func(model *packing.HostReport, count int) packing.Changed {
		present := q.comparer.NewCluster(limited).AsExpected()
		return prepareForRunway(present.Apply(q.addHosts(model, count)).Settle(present, in.IsLate))
	}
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

func prepareForRunway(c packing.Changed) packing.Changed {
	c = c.WithOffGuests().AtMeasuredUse()
	c.Cluster = c.WithoutShortReservations()
	return c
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
