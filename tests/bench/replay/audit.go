package main

import (
	"slices"

	"headroom/tests/bench/workload"
)

const (
	// A VM's minute is slow if it loses more than slowShare of it.
	slowShare = 0.05
	// A migration is useless if it saves less than minSaving core-seconds. Those of the last unjudgedSeconds may still pay.
	minSaving       = 60
	unjudgedSeconds = 7200
)

// audit is a score with the figures that take longer to compute.
type audit struct {
	workload.Score
	SlowMinutes     int
	Useless, Judged int // migrations
}

// timeline has the host of each VM, and the load of each host, second by second.
type timeline struct {
	*site
	hostOf [][]uint8
	loads  [][]float64
}

func (s *site) newTimeline(migrations []workload.Migration) timeline {
	t := timeline{site: s}
	for range s.Hosts {
		t.loads = append(t.loads, make([]float64, s.CountSeconds()))
	}
	for _, host := range s.Start {
		t.hostOf = append(t.hostOf, slices.Repeat([]uint8{uint8(host)}, s.CountSeconds()))
	}
	for _, m := range workload.SortByEnd(migrations) {
		for second := m.FirstSecond(); second < s.CountSeconds(); second++ {
			t.hostOf[m.VM][second] = uint8(m.To)
		}
	}
	for vm, hosts := range t.hostOf {
		for second, host := range hosts {
			t.loads[host][second] += float64(s.Demand[vm][second])
		}
	}
	return t
}

func (s *site) auditMigrations(migrations []workload.Migration) audit {
	t := s.newTimeline(migrations)
	a := audit{Score: s.JudgeMigrations(migrations), SlowMinutes: t.countSlowMinutes()}
	for _, m := range migrations {
		if m.End < workload.FastSettleSeconds || int(m.End) >= s.CountSeconds()-unjudgedSeconds {
			continue
		}
		a.Judged++
		if t.computeSaving(m) < minSaving {
			a.Useless++
		}
	}
	return a
}

// excessAt returns a host's demand beyond its cores if it had some more demand.
func (t timeline) excessAt(host, second int, more float64) float64 {
	return max(0, t.loads[host][second]+more-float64(t.Hosts[host].PEs))
}

// computeSaving compares with leaving the VM on its source until its next migration. All other migrations stay the same.
func (t timeline) computeSaving(m workload.Migration) float64 {
	saved := -t.ComputeCost(m)
	for second := m.FirstSecond(); second < t.CountSeconds() && int(t.hostOf[m.VM][second]) == m.To; second++ {
		cores := float64(t.Demand[m.VM][second])
		saved += t.excessAt(m.From, second, cores) + t.excessAt(m.To, second, -cores)
		saved -= t.excessAt(m.From, second, 0) + t.excessAt(m.To, second, 0)
	}
	return saved
}

// countSlowMinutes divides each host's excess in proportion to demand. A slow minute also loses at least one core-second.
func (t timeline) countSlowMinutes() (slow int) {
	for vm, demand := range t.Demand {
		for start := workload.FastSettleSeconds; start+60 <= len(demand); start += 60 {
			var demanded, lost float64
			for second := start; second < start+60; second++ {
				host, cores := int(t.hostOf[vm][second]), float64(demand[second])
				demanded += cores
				if excess := t.excessAt(host, second, 0); excess > 0 {
					lost += excess * cores / t.loads[host][second]
				}
			}
			if lost > slowShare*demanded && lost >= 1 {
				slow++
			}
		}
	}
	return slow
}

func (t timeline) sumExcessByMinute() []float64 {
	sums := make([]float64, t.CountSeconds()/60)
	for host := range t.loads {
		for second := range 60 * len(sums) {
			sums[second/60] += t.excessAt(host, second, 0)
		}
	}
	return sums
}
