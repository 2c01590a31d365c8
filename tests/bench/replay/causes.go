package main

import (
	"slices"

	"headroom/tests/bench/workload"
)

// lossCause is why a host's VMs have lost time in a minute. The first that applies counts.
type lossCause int

const (
	clusterFull lossCause = iota
	// The host's five-minute mean did not fit. Its VMs had that at this time on most, some or none of the last seven days.
	usualOverload
	rareOverload
	newOverload
	copying
	bursts
	lossCauses
)

var causeNames = [lossCauses]string{"all hosts are full", "overload of 4 or more earlier days", "of 1 to 3", "of none", "copies", "bursts"}

const (
	// All hosts are full above fullShare of their capacity together.
	fullShare = 0.85
	// An earlier day counts if it had an overload within nearSteps of the same time.
	nearSteps, usualDays = 6, 4
)

// splitLoss divides the loss of an outcome by cause.
func (s *resourceSite) splitLoss(o *outcome) (byCause [lossCauses]float64) {
	for minute, m := range o.minutes {
		before := o.minutes[max(0, minute-1)]
		var lost [resourceHosts]float64
		var isCopying [resourceHosts]bool
		for vm, host := range m.hosts {
			lost[host] += m.lost[vm]
			if host != before.hosts[vm] {
				isCopying[host], isCopying[before.hosts[vm]] = true, true
			}
			for _, other := range m.copyHosts[vm] {
				isCopying[other] = true
			}
		}

		for host := range resourceHosts {
			if lost[host] > 0 {
				step := (60*minute + workload.StepSeconds/2) / workload.StepSeconds
				byCause[s.findCause(before.hosts, host, step, isCopying[host])] += lost[host]
			}
		}
	}
	return byCause
}

func (s *resourceSite) findCause(placement []int, host, step int, isCopying bool) lossCause {
	switch {
	case s.isClusterFull(step):
		return clusterFull
	case !s.isOverloaded(placement, host, step) && isCopying:
		return copying
	case !s.isOverloaded(placement, host, step):
		return bursts
	}

	days := 0
	for earlier := step - workload.DaySteps; earlier >= step-workload.HistorySteps; earlier -= workload.DaySteps {
		for near := max(pastWeek.first, earlier-nearSteps); near <= earlier+nearSteps; near++ {
			if s.isOverloaded(placement, host, near) {
				days++
				break
			}
		}
	}

	switch {
	case days >= usualDays:
		return usualOverload
	case days > 0:
		return rareOverload
	}
	return newOverload
}

func (s *resourceSite) isOverloaded(placement []int, host, step int) bool {
	return slices.ContainsFunc(s.listLimits(), func(l limit) bool {
		return s.sumDemand(l, step, func(vm int) bool { return placement[vm] == host }) > s.capacityOf(host, l.pool)
	})
}

func (s *resourceSite) isClusterFull(step int) bool {
	return slices.ContainsFunc(s.listLimits(), func(l limit) bool {
		return s.sumDemand(l, step, func(int) bool { return true }) > fullShare*s.sumCapacity(l.pool)
	})
}

func (s *resourceSite) sumDemand(l limit, step int, isChosen func(vm int) bool) (sum float64) {
	for vm := range s.vms {
		if isChosen(vm) {
			sum += s.vms[vm].sumStep(l.columns, step) * s.vms[vm].poolShares[l.pool]
		}
	}
	return sum
}
