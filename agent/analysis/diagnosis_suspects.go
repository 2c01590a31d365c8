package analysis

import (
	"cmp"
	"math"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/history"
	model "headroom/agent/resource"
)

const (
	// A VM is unusual above unusualFactor times its ceiling, which is a quantile of its usual use.
	unusualFactor   = 1.25
	ceilingQuantile = 0.85
	// A cause accounts for minIncreaseShare of the host's increase, and for minLimitShare of its capacity.
	minIncreaseShare = 0.3
	minLimitShare    = 0.05
	// minLoadShare of the load stands for that if the capacity is not known.
	minLoadShare = 0.15
	// An incident shorter than burstTime is compared with the usual peaks, and not with the usual means.
	burstTime = 5 * time.Minute
	// minBaseline is the least number of steps that say what is usual.
	minBaseline = 3
	// calmSteps is the most of them that are taken from just before an incident.
	calmSteps = 12
	// arrivalSteps is for how many steps of the baseline a VM counts as new.
	arrivalSteps = 12
	// maxSuspects of the largest consumers are compared with their week, and maxConsumers are listed.
	maxSuspects  = 20
	maxConsumers = 5
	// Traffic is worth mentioning from heavyTraffic bytes per second and trafficFactor times the ceiling.
	heavyTraffic  = 20e6
	trafficFactor = 3
)

// suspect is a VM's use during an incident.
type suspect struct {
	api.Neighbour
	guest *diagnosedGuest
	// load is as findLoad returns it, and increase its part above the usual one. ceiling is NaN if the VM has no history.
	load, increase, ceiling float64
}

// listSuspects returns the largest consumers of a resource, the largest first.
func (c *diagnosisCase) listSuspects(resource api.Resource, steps stepSet) (suspects []suspect) {
	for i := range c.Guests {
		guest := &c.Guests[i]
		measured := guest.Table.Measured
		s := suspect{guest: guest, load: c.meanOver(steps, findLoad(measured, resource).Mean)}
		s.Neighbour = api.Neighbour{VM: guest.Entry.ID, Name: guest.Entry.Name, Resource: resource, Used: c.meanOver(steps, measured.UseOf(resource).Mean)}
		if resource == api.ResourceDisk {
			s.IOPS = c.meanOver(steps, measured[api.MetricDiskIOPS].Mean)
		}
		if s.load > 0 {
			suspects = append(suspects, s)
		}
	}
	slices.SortStableFunc(suspects, func(a, b suspect) int { return cmp.Compare(b.load, a.load) })
	suspects = suspects[:min(len(suspects), maxSuspects)]
	for i := range suspects {
		c.compareWithUsual(&suspects[i], steps)
	}
	return suspects
}

func (c *diagnosisCase) compareWithUsual(s *suspect, steps stepSet) {
	baseline := c.ReadBaseline(s.VM)
	earlier := c.omitEarlierIncidents(baseline.Known(), s.Resource)
	onset := steps[0]
	if countKnown(findLoad(earlier, s.Resource).Mean) < minBaseline {
		onset = c.findOnset(s.Resource, steps)
		if onset >= minBaseline {
			// The VM has hardly any history. A rise takes time, so the earlier half of it is usual.
			earlier = selectEarlierHalf(s.guest.Table, onset)
		}
	}
	usual, usualUse := findLoad(earlier, s.Resource), earlier.UseOf(s.Resource)
	if calm := c.selectCalmUse(s, baseline, onset); countKnown(calm.Mean) >= minBaseline {
		usual, usualUse = calm, calm
	}
	median := findQuantile(usual.Mean, 0.5)
	s.Usual = api.KnownOrNil(findQuantile(usualUse.Mean, 0.5))
	if s.IsNew = c.isNewOnHost(s.guest, baseline, steps[0]); s.IsNew {
		s.increase = s.load
		return
	}
	s.increase = orZero(max(0, s.load-median))
	s.ceiling = findQuantile(usual.Mean, ceilingQuantile)
	if c.sumSeconds(steps) < burstTime.Seconds() {
		s.ceiling = findQuantile(usual.Peak, ceilingQuantile)
	}
}

// findOnset returns the step before which use counts as usual. That is the first step of the incident, unless too
// little was measured before it. Then it is the start of the longest run of heavy loss.
func (c *diagnosisCase) findOnset(resource api.Resource, steps stepSet) int {
	onset := steps[0]
	if before := c.selectSteps(func(step int) bool { return step < onset }); len(before) >= minBaseline {
		return onset
	}
	lost := c.victimLoss(resource)
	heavyLoss := c.meanOver(steps, lost) / 2
	heavy := slices.DeleteFunc(slices.Clone(steps), func(step int) bool { return lost.At(step) < heavyLoss })
	var start, longest int
	for i, step := range heavy {
		if i == 0 || step > heavy[i-1]+1 {
			start = step
		}
		if length := step - start + 1; length > longest {
			onset, longest = start, length
		}
	}
	return onset
}

// omitEarlierIncidents hides the steps of a baseline in which the victim lost time too, so that a repeated cause does
// not count as usual. If it always did, they stay. For CPU, see selectCalmUse.
func (c *diagnosisCase) omitEarlierIncidents(baseline metricColumns, resource api.Resource) metricColumns {
	lost := c.ReadBaseline(c.Victim.Entry.ID).Measured[lossMetrics[kindOf[resource]]].Mean
	isCalm := func(share float64) bool { return share < model.NoticeableLoss }
	if resource == api.ResourceCPU || !slices.ContainsFunc(lost, isCalm) {
		return baseline
	}
	hide := func(values api.Values) api.Values {
		values = slices.Clone(values)
		for step := range values {
			if lost.At(step) >= model.NoticeableLoss {
				values[step] = math.NaN()
			}
		}
		return values
	}
	calm := make(metricColumns, len(baseline))
	for metric, series := range baseline {
		calm[metric] = api.Series{Mean: hide(series.Mean), Peak: hide(series.Peak)}
	}
	return calm
}

// selectEarlierHalf returns the first half of what was measured before a step.
func selectEarlierHalf(table usageTable, before int) metricColumns {
	first := slices.IndexFunc(table.Seconds, func(seconds float64) bool { return seconds > 0 })
	end := min(before, (first+before+1)/2)
	half := metricColumns{}
	for metric, series := range table.Measured {
		half[metric] = api.Series{Mean: series.Mean[:end], Peak: series.Peak[:end]}
	}
	return half
}

// selectCalmUse returns a VM's CPU use in the last steps before an incident in which the victim did not wait.
// A VM that was just as busy then is not what has changed. Other resources fill too slowly for that.
func (c *diagnosisCase) selectCalmUse(s *suspect, baseline usageTable, onset int) (calm api.Series) {
	if s.Resource != api.ResourceCPU {
		return calm
	}
	addSteps := func(victim, vm metricColumns, end int) {
		waited, own := victim[api.MetricCPUWait].Mean, vm[api.MetricCPU]
		for step := end - 1; step >= 0 && len(calm.Mean) < calmSteps; step-- {
			if isKnownValue(waited.At(step)) && !lacksCPU(victim, step) {
				calm.Mean = append(calm.Mean, own.Mean.At(step))
				calm.Peak = append(calm.Peak, own.Peak.At(step))
			}
		}
	}
	// The step before the onset may have a part of the incident already.
	addSteps(c.Victim.Table.Measured, s.guest.Table.Measured, onset-1)
	addSteps(c.ReadBaseline(c.Victim.Entry.ID).Measured, baseline.Measured, len(baseline.Seconds)-1)
	return calm
}

// isNewOnHost reports whether the host was measuring an hour before a step, and the VM was not there.
func (c *diagnosisCase) isNewOnHost(guest *diagnosedGuest, baseline usageTable, step int) bool {
	back := arrivalSteps*coarseStep - time.Duration(step)*c.Grid.Step // before the period
	host, vm, earlier := c.Host.Seconds, guest.Table.Seconds, int(-back/c.Grid.Step)
	if back > 0 {
		host, vm = c.ReadBaseline(history.HostKey).Seconds, baseline.Seconds
		earlier = len(host) - 1 - int(back/coarseStep)
	}
	return host.At(earlier) > 0 && !(vm.At(earlier) > 0)
}

func countKnown(values api.Values) int {
	return len(slices.DeleteFunc(slices.Clone(values), math.IsNaN))
}

// blameSuspects sets the cause and the consumers of an incident on a full host. It returns the increase of the VMs
// that it names. The victim can be one of them, as in the list of incidents: the busiest guest often loses most.
func blameSuspects(incident *api.Incident, suspects []suspect, hostIncrease float64) (blamed float64) {
	total, load := hostIncrease, 0.0
	for _, s := range suspects {
		total += s.increase
		load += s.load
	}
	leastIncrease := max(minIncreaseShare*total, cmp.Or(minLimitShare*incident.Limit, minLoadShare*load))
	incident.Cause = api.IncidentOverload
	for i := range suspects {
		s := &suspects[i]
		isLarge := s.increase >= leastIncrease
		if isLarge && s.load > unusualFactor*s.ceiling {
			s.IsCause = true
			incident.Cause = api.IncidentNeighbour
			blamed += s.increase
		}
	}
	incident.Consumers = listConsumers(suspects)
	return blamed
}

func listConsumers(suspects []suspect) []api.Neighbour {
	consumers := []api.Neighbour{}
	for _, wantsCauses := range []bool{true, false} {
		for _, s := range suspects {
			if s.IsCause == wantsCauses && len(consumers) < maxConsumers {
				consumers = append(consumers, s.Neighbour)
			}
		}
	}
	return consumers
}

func (c *diagnosisCase) findUnusualTraffic(steps stepSet) []api.Neighbour {
	var unusual []suspect
	for _, resource := range []api.Resource{api.ResourceDisk, api.ResourceNetwork} {
		for _, s := range c.listSuspects(resource, steps) {
			if s.Used >= heavyTraffic && s.load > trafficFactor*s.ceiling {
				unusual = append(unusual, s)
			}
		}
	}
	return listConsumers(unusual)
}
