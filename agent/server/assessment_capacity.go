package server

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"headroom/agent/api"
	"headroom/agent/capacity"
	"headroom/internal/names"
	"headroom/internal/units"
	"headroom/internal/verdict"
)

// packedShare of a sum is what a packing can be expected to fill.
const packedShare = 0.9

// checkCapacity sets the capacity of a result that has its findings, and what is unknown about it.
func (s *assessment) checkCapacity(ctx context.Context, scenario api.Scenario, out *api.AssessResult) error {
	s.checking.Lock()
	defer s.checking.Unlock()

	c, err := s.agents[0].opts.Failover.JudgeSurvey(ctx, s.cautious, api.CapacityQuery{Scenario: scenario})
	if errors.Is(err, api.ErrNotFound) { // its own text advises commands that need agents
		named := append([]string{scenario.VMLike, scenario.HostLike}, scenario.Without...)
		named = slices.DeleteFunc(named, func(name string) bool { return name == "" })

		return fmt.Errorf(
			"%w: check %s: a what-if takes the names of reachable hosts and of running guests",
			api.ErrNotFound,
			names.ListFew(named),
		)
	}

	if err != nil {
		return err
	}

	for i := range c.Silent {
		c.Silent[i].Reason = api.MissingUnreachable
	}

	s.qualifyRunway(c.Runway)
	s.qualifyPeaks(c.Peaks)
	s.withdrawAssumedLosses(&c)

	doubts, err := s.recheckWithUnclearMemory(ctx, scenario, &c)
	doubts = slices.Concat(s.recorded.Unknowns, doubts, s.doubtEstimatedPeaks(&c), s.doubtHiddenPeaks(&c))

	for i := range doubts {
		if doubts[i].IsWorstCase && c.Fits {
			doubts[i].AffectsFailover = false
		}
	}

	out.Capacity = c
	out.Findings.Unknowns = append([]api.AssessUnknown{}, doubts...)
	out.Capacity.Verdict = verdict.JudgeAgentlessFailover(out)
	out.Capacity.Risks = verdict.JudgeAgentlessRisks(out, false)

	return err
}

func (s *assessment) hasUnknown(subject api.AssessSubject) bool {
	return slices.ContainsFunc(s.recorded.Unknowns, func(u api.AssessUnknown) bool { return u.Subject == subject })
}

// qualifyRunway marks the history as imported. It withdraws the dates of CPU and memory if their growth is in doubt.
func (s *assessment) qualifyRunway(r *api.Runway) {
	r.ImportedDays = r.HistoryDays - r.PlatformDays

	if s.hasUnknown(api.SubjectGrowth) && r.State == api.RunwayEnds {
		margin, migrations := r.Margin, r.RepairMigrations
		withdrawRunway(r, "new guests have probably replaced others, whose history is missing")
		r.Margin, r.RepairMigrations = margin, migrations
	}
}

// withdrawRunway leaves only the storage pools.
func withdrawRunway(r *api.Runway, reason string) {
	pools := slices.DeleteFunc(r.Trends, func(t api.RunwayTrend) bool { return t.Resource != api.ResourceStorage })
	*r = api.Runway{
		State:        api.RunwayUnknown,
		HistoryDays:  r.HistoryDays,
		ImportedDays: r.HistoryDays,
		HorizonDays:  r.HorizonDays,
		Trends:       pools,
		Reason:       reason,
	}

	if len(pools) > 0 {
		r.State = pools[0].State
	}
}

// withdrawAssumedLosses calls a failure unknown if guests lack a place by what was assumed about them: that their
// disks are local, or that they use all their vCPUs. All that is calculated from it is withdrawn too.
func (s *assessment) withdrawAssumedLosses(c *api.Capacity) {
	assumesDisks := s.hasUnknown(api.SubjectStorage)
	assumesDemand := slices.ContainsFunc(s.agents, func(a RecordedAgent) bool { return a.Recorded.HasAssumedDemand })
	isAssumed := func(homeless []api.HomelessVM, lacksCPU bool) bool {
		return slices.ContainsFunc(homeless, func(vm api.HomelessVM) bool {
			return vm.IsBound && assumesDisks || !vm.IsBound && lacksCPU && assumesDemand
		})
	}

	areAllAssumed := isAssumed(c.Unplaced, true)
	hasWithdrawn := false

	for i, l := range c.Hosts {
		lacksCPU := l.Scarcest != string(api.ResourceMemory)
		if l.Scarcest == string(api.ResourceCPU) && assumesDemand {
			c.Hosts[i].Scarcest, c.Hosts[i].Share = "", nil
		}

		if areAllAssumed || isAssumed(l.Homeless, lacksCPU) {
			hasWithdrawn = true
			c.Hosts[i] = api.Loss{
				Name:       l.Name,
				VMs:        l.VMs,
				Containers: l.Containers,
				Memory:     l.Memory,
				Hardware:   l.Hardware,
				Homeless:   []api.HomelessVM{},
				IsAssumed:  true,
			}
		}
	}

	if !hasWithdrawn {
		return
	}

	c.Unplaced, c.Remedy, c.Surplus, c.More = nil, nil, nil, []api.MoreVMs{}
	c.IsRepairCutOff = false
	if len(c.Silent) == 0 { // otherwise it names the missing host
		withdrawRunway(c.Runway, "N+1 rests on an assumption")
	}
}

func (s *assessment) findUnclearMiB() (most float64) {
	for _, a := range s.agents {
		most = max(most, a.Recorded.UnclearMiB)
	}

	return most
}

// surveyHopefully returns the cluster in which recording.Host.UnclearMiB is available.
func (s *assessment) surveyHopefully(ctx context.Context) (_ *capacity.Survey, err error) {
	if s.hopeful == nil {
		s.addUnclearMemory(ctx, 1)
		defer s.addUnclearMemory(ctx, -1)

		s.hopeful, err = s.agents[0].opts.Surveyor.TakeSurvey(ctx, capacity.ForCapacity)
	}

	return s.hopeful, err
}

// addUnclearMemory counts the unclear memory as available with the sign 1, and takes that back with -1.
func (s *assessment) addUnclearMemory(ctx context.Context, sign float64) {
	for _, a := range s.agents {
		a.Recorded.Present.Memory.AvailableMiB += sign * a.Recorded.UnclearMiB
		a.PublishView(ctx)
	}
}

// recheckWithUnclearMemory names the verdicts that depend on recording.Host.UnclearMiB.
func (s *assessment) recheckWithUnclearMemory(
	ctx context.Context,
	scenario api.Scenario,
	cautious *api.Capacity,
) ([]api.AssessUnknown, error) {
	if !cautious.LacksCapacity() || s.findUnclearMiB() == 0 {
		return nil, nil
	}

	survey, err := s.surveyHopefully(ctx)
	if err != nil {
		return nil, err
	}

	query := api.CapacityQuery{Scenario: scenario, SpareHosts: api.SpareHostsNever}
	hopeful, err := s.agents[0].opts.Failover.JudgeSurvey(ctx, survey, query)

	var undecided []string

	for _, loss := range cautious.Hosts {
		isBetter := func(l api.Loss) bool { return l.Name == loss.Name && !lacksCapacity(&hopeful, l) }
		if lacksCapacity(cautious, loss) && slices.ContainsFunc(hopeful.Hosts, isBetter) {
			undecided = append(undecided, loss.Name)
		}
	}

	if len(undecided) == 0 {
		return nil, err
	}

	text := fmt.Sprintf(
		"The memory may suffice for the failure of %s. Up to %s of a host count as its own use, "+
			"because this version's API does not tell them from the cache of ZFS or from the VMs' memory.",
		names.ListFew(undecided),
		units.FormatSize(s.findUnclearMiB()),
	)

	return []api.AssessUnknown{{Subject: api.SubjectOwnMemory, Text: text, AffectsFailover: true}}, nil
}

func lacksCapacity(c *api.Capacity, l api.Loss) bool {
	return len(c.Unplaced) > 0 || slices.ContainsFunc(l.Homeless, func(vm api.HomelessVM) bool { return !vm.IsBound })
}

// doubtEstimatedPeaks qualifies a verdict that needs the VMs to stay below their sizes, if their use is estimated.
func (s *assessment) doubtEstimatedPeaks(c *api.Capacity) []api.AssessUnknown {
	var allocated, needed, usable, largest float64

	for _, h := range c.Hosts {
		if h.Memory != nil && h.Memory.NeededMiB != nil {
			allocated += math.Floor(h.Memory.AllocatedMiB)
			needed += *h.Memory.NeededMiB
			usable += h.Memory.UsableMiB
			largest = max(largest, h.Memory.UsableMiB)
		}
	}

	isEstimated := slices.ContainsFunc(s.agents, func(a RecordedAgent) bool { return a.Recorded.HasEstimatedPeaks })
	restsOnUse := c.HoldsAtMeasuredUse() || needed < allocated && allocated > packedShare*(usable-largest)

	if !isEstimated || !restsOnUse {
		return nil
	}

	text := "The last week's statistics lack what each VM occupies, so their need for memory " +
		"is estimated from the peaks of their hosts. Agents measure it."

	return []api.AssessUnknown{{Subject: api.SubjectSizes, Text: text, AffectsFailover: true}}
}

// qualifyPeaks keeps a long mean from being called the highest demand.
func (s *assessment) qualifyPeaks(peaks []api.StoredPeak) {
	const meanHours = 3

	for i, peak := range peaks {
		if peak.Resource == api.ResourceCPU && s.recorded.BusiestCores > 0 {
			peaks[i].MeanHours = meanHours
		}
	}
}

// doubtHiddenPeaks qualifies a verdict that rests on long means, unless the hosts' highest minutes would fit too.
func (s *assessment) doubtHiddenPeaks(c *api.Capacity) []api.AssessUnknown {
	busiest := float64(s.recorded.BusiestCores)
	exceeds := func(p api.StoredPeak) bool { return p.Resource == api.ResourceCPU && busiest > packedShare*p.Capacity }

	if busiest == 0 || c.LacksCapacity() || !slices.ContainsFunc(c.Peaks, exceeds) {
		return nil
	}

	text := "N+1 rests on CPU means of three hours, and a shorter peak may not fit after a failure."
	if !math.IsInf(busiest, 0) {
		text += fmt.Sprintf(" The nodes' highest minutes add up to %s cores.", units.FormatRoughCores(busiest))
	}

	return []api.AssessUnknown{{Subject: api.SubjectHistory, Text: text + " Agents measure it.", AffectsFailover: true}}
}
