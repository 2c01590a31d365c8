package capacity

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/trend"
	"headroom/internal/names"
	"headroom/planner"
	"headroom/planner/packing"
	"headroom/predict/longterm"
)

// The parts of an answer are computed in this order, each with its own time limit. A part that reaches it is unknown.
const (
	lossesTime  = CompareTime
	remedyTime  = 8 * time.Second
	runwayTime  = 15 * time.Second
	surplusTime = 10 * time.Second
	// answerTime limits all together, since clients wait for a minute.
	answerTime = 55 * time.Second
)

var errAnswerIsLate = errors.New("the time for the answer is up")

// capacityQuery is the work on one api.Capacity.
type capacityQuery struct {
	survey   *Survey
	reports  Reports
	comparer *Comparer
	present  *packing.Cluster
	scenario packing.Scenario
	// replaced names the hosts that the scenario leaves as they are, because it adds the same hardware for them.
	replaced []string
	// cluster is as it would be after the scenario, which adds addedCores to its demand. That is addedShare of it.
	cluster     packing.Changed
	addedCores  planner.Cores
	addedShare  float64
	addedMemory planner.MiB
	cordoned    cordonedHosts
	// repair has the migrations of the remedy.
	repair         []packing.Relocation
	history        trend.History
	withoutHistory []api.SilentHost
	lacksStorage   bool

	// answer lacks the spare hosts. losses is nil if N+1 has reached its time limit.
	answer api.Capacity
	losses *packing.Losses
}

// askUntil returns the cluster for one part of the answer. It asks its hosts until ctx ends.
func (q *capacityQuery) askUntil(ctx context.Context) packing.Changed {
	return q.cluster.WithComparerOf(q.comparer.NewCluster(ctx))
}

func (s *FailoverChecker) judgeReports(ctx context.Context, survey *Survey, asked api.Scenario) (*capacityQuery, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	forLosses, cancelLosses := context.WithTimeout(ctx, lossesTime)
	defer cancelLosses()

	reports := survey.ListReports()
	q := &capacityQuery{survey: survey, reports: reports, comparer: s.surveyor.NewCachingComparer(&reports)}
	q.present = q.comparer.NewCluster(forLosses).AsExpected()
	if err := q.applyScenario(forLosses, &asked); err != nil {
		return nil, err
	}

	out, losses := q.checkLosses()
	out.At = survey.At().UTC()
	if !asked.IsZero() {
		out.Scenario = &asked
	}
	remaining := Reports{Received: listRemaining(reports.Received, q.scenario)}
	q.cordoned = s.findCordoned(remaining.Received)
	out.Storage, out.Notes = s.surveyor.gatherStorage(ctx, &remaining)
	q.lacksStorage = len(out.Notes) > 0
	addQuorum(&out, reports.Received, q.scenario)
	q.addRecovery(&out)
	if len(out.Silent) == 0 && asked.IsZero() {
		out.CPUType = findCommonCPUType(reports.Received)
	}
	if losses != nil {
		q.addFates(ctx, &out)
	} else {
		cancel() // the other parts need the same comparisons, and more
	}

	if len(out.Silent) == 0 && ctx.Err() == nil {
		out.Remedy = q.findRemedy(ctx, &out)
		levels := s.gatherLevels(ctx, survey)
		q.history, q.withoutHistory = levels.history, levels.missing
	}
	out.Runway = s.computeRunway(ctx, q, &out)

	if len(out.Silent) == 0 && !out.LacksPlaces() {
		out.Assumed = q.listAssumedMigrations()
		out.Peaks = q.listPeaks()
		out.Comeback = q.describeComeback()
		out.Expected = q.judgeOlderWeeks(ctx, &out)
		out.PastWeeks = q.history.ListPastWeeks()
	}

	sleepNotes := s.opts.Hosts.ListSleepNotes("when a host fails, or to restore N+1")
	reservationNotes := explainReservations(remaining.Received, reports.findPresent())
	out.Notes = slices.Concat(q.comparer.ListNotes(), sleepNotes, out.Notes, reservationNotes, q.explainReplacements())
	q.answer, q.losses = out, losses
	return q, nil
}

// applyScenario sets the cluster that the answer is about, and completes the description of the scenario.
func (q *capacityQuery) applyScenario(ctx context.Context, asked *api.Scenario) (err error) {
	q.cluster.Cluster = q.present
	if asked.IsZero() {
		return nil
	}
	if len(q.reports.Received) == 0 {
		return fmt.Errorf("%w: no host has reported its capacity; see `headroom status`", api.ErrConflict)
	}

	_, ofVMs := q.present.WithoutReservations().SumCapacity()
	if q.scenario, err = resolveScenario(asked, q.reports.Received, ofVMs.Memory); err != nil {
		return err
	}
	if q.scenario, q.replaced = cancelReplacements(q.scenario, q.reports.Received); q.scenario.IsZero() {
		return nil
	}
	q.cluster = q.present.Apply(q.scenario).Settle(q.present, func() bool { return ctx.Err() != nil })

	_, before := q.present.SumCapacity()
	_, after := q.cluster.SumCapacity()
	q.addedCores, q.addedMemory = max(0, after.CPU-before.CPU), max(0, after.Memory-before.Memory)
	q.addedShare = float64(q.addedCores / max(leastCores, before.CPU))
	return nil
}

func (q *capacityQuery) mayHaveSpareHosts() bool {
	return len(q.answer.Silent) == 0 && !q.answer.LacksPlaces() && !q.changesVoters()
}

// changesVoters reports whether the scenario outdates what the hosts have said about the voters that may be off.
func (q *capacityQuery) changesVoters() bool {
	votes := func(report *packing.HostReport) bool { return report.Votes.Cluster != "" }
	return q.scenario.Hosts+len(q.scenario.Without) > 0 && slices.ContainsFunc(q.reports.Received, votes)
}

func listReservations(reports []*packing.HostReport) (reservations []string) {
	for _, report := range reports {
		reservations = append(reservations, report.ListReservations()...)
	}

	slices.SortFunc(reservations, names.Compare)
	return slices.Compact(reservations)
}

func explainReservations(reports []*packing.HostReport, now time.Time) []string {
	reservations := listReservations(reports)
	if len(reservations) == 0 {
		return nil
	}

	for _, report := range reports {
		for _, o := range report.Holds {
			if i := slices.Index(reservations, o.Name); i >= 0 && o.From.After(now) {
				reservations[i] += " (from " + o.From.UTC().Format(time.DateOnly) + ", but kept free already)"
			}
		}
	}

	return []string{"These reservations take capacity on their hosts, but N+1 keeps none for them on other hosts: " +
		names.ListFew(reservations) + "."}
}

// checkLosses returns the part of the answer about N+1. The losses are nil if it has reached its time limit.
func (q *capacityQuery) checkLosses() (api.Capacity, *packing.Losses) {
	losses := q.cluster.CheckLosses()
	out := describeCapacity(&q.reports, &losses, q.cluster.Unplaced)
	if q.comparer.HasExpired() {
		dropUnproven(&out)
		return out, nil
	}
	return out, &losses
}

// dropUnproven removes all that may rest on a comparison for which there was no time. What fits is proven.
func dropUnproven(c *api.Capacity) {
	for _, losses := range [][]api.Loss{c.Hosts, c.Zones} {
		for i, l := range losses {
			if !l.Fits || len(c.Unplaced) > 0 {
				losses[i] = api.Loss{Name: l.Name, VMs: l.VMs, Containers: l.Containers, Homeless: []api.HomelessVM{}, HasTimedOut: true}
			}
			if l.Drain != nil && !l.Drain.Empties {
				losses[i].Drain = nil
			}
		}
	}
	c.More, c.Unplaced = []api.MoreVMs{}, nil
}

// findSurplus returns the hosts that could be off. Without losses they are unknown.
func (q *capacityQuery) findSurplus(ctx context.Context, asleep []string) *api.Surplus {
	unknown := &api.Surplus{Always: []string{}, Daily: []string{}, Asleep: asleep, HasTimedOut: true}
	if q.losses == nil {
		return unknown
	}
	ctx, cancel := context.WithTimeout(ctx, surplusTime)
	defer cancel()
	found, hasTimedOut := q.askUntil(ctx).FindSurplusUntil(q.losses, q.history.FindHourlyPeaks(q.addedCores), func() bool { return ctx.Err() != nil })
	if hasTimedOut {
		return unknown
	}
	out := newSurplus(found, asleep)
	if out != nil && out.HostHours > 0 && (len(q.withoutHistory) > len(asleep) || q.isMostlyYoung()) {
		return &api.Surplus{Always: []string{}, Daily: []string{}, Asleep: asleep, Needed: out.Needed, LacksHistory: true, Unconfirmed: out.Always}
	}
	return out
}

// isMostlyYoung reports whether half of the guests or more have less than a week of history.
func (q *capacityQuery) isMostlyYoung() bool {
	all, young := 0, 0
	for _, report := range q.reports.Received {
		for i := range report.VMs {
			all++
			if report.VMs[i].Days < 7 {
				young++
			}
		}
	}
	return 2*young >= all
}

// listPeaks returns none for a single host, which has no N+1 at any load.
func (q *capacityQuery) listPeaks() []api.StoredPeak {
	left := q.cluster.AtMeasuredUse().SumAfterFailure()
	if left.Cores == 0 {
		return nil
	}

	peaks := raiseToPresent(q.history.ListPeaks(left), q.present, q.reports.findPresent())
	for i := range peaks {
		if peaks[i].Resource == api.ResourceCPU {
			peaks[i].Level += float64(q.addedCores)
			peaks[i].Added = float64(q.addedCores)
		}
	}
	return peaks
}

// describeComeback returns nil for a single host, as listPeaks does.
func (q *capacityQuery) describeComeback() *api.Comeback {
	left := q.cluster.AtMeasuredUse().SumAfterFailure()
	if left.Cores == 0 {
		return nil
	}
	return DescribeComeback(q.cluster.FindComeback(0, longterm.Week), left)
}
