package main

import (
	"slices"

	"gonum.org/v1/gonum/floats"
)

// loadTable has the five-minute demand of a site's VMs in a period, and finds the best fixed placement for it.
type loadTable struct {
	site   *resourceSite
	limits []limit
	// demands are by limit, VM and step.
	demands [][][]float64
}

func (s *resourceSite) tabulateLoads(steps period) *loadTable {
	table := &loadTable{site: s, limits: s.listLimits()}
	for _, limit := range table.limits {
		byVM := make([][]float64, len(s.vms))
		for vm := range byVM {
			for step := steps.first; step < steps.end; step++ {
				byVM[vm] = append(byVM[vm], s.vms[vm].sumStep(limit.columns, step)*s.vms[vm].poolShares[limit.pool])
			}
		}
		table.demands = append(table.demands, byVM)
	}
	return table
}

// listLoads returns the load of a host on one of the limits in each step, as a share of its capacity.
func (l *loadTable) listLoads(placement []int, host, limit int) []float64 {
	loads := make([]float64, len(l.demands[limit][0]))
	for vm, at := range placement {
		if at == host {
			floats.AddScaled(loads, 1/l.site.capacityOf(host, l.limits[limit].pool), l.demands[limit][vm])
		}
	}
	return loads
}

// listHighest returns the load of a pool on the fullest host in each step.
func (l *loadTable) listHighest(placement []int, pool int) []float64 {
	highest := make([]float64, len(l.demands[0][0]))
	for i, limit := range l.limits {
		for host := 0; limit.pool == pool && host < resourceHosts; host++ {
			for step, load := range l.listLoads(placement, host, i) {
				highest[step] = max(highest[step], load)
			}
		}
	}
	return highest
}

// sumExcess adds up the load beyond the capacities. Bursts make it begin below them.
func (l *loadTable) sumExcess(placement []int) (sum float64) {
	const edge = 0.25
	for i := range l.limits {
		for host := range resourceHosts {
			for _, load := range l.listLoads(placement, host, i) {
				switch x := load - 1 + edge; {
				case x > 2*edge:
					sum += x - edge
				case x > 0:
					sum += x * x / (4 * edge)
				}
			}
		}
	}
	return sum
}

// searchPlacement moves and swaps VMs for as long as that lowers the excess.
func (l *loadTable) searchPlacement(start []int) []int {
	best, least := start, l.sumExcess(start)
	for hasImproved := true; hasImproved; {
		hasImproved = false
		for _, placement := range l.listNeighbours(best) {
			if excess := l.sumExcess(placement); excess < least {
				best, least, hasImproved = placement, excess, true
			}
		}
	}
	return best
}

// listNeighbours returns the placements that one migration or one swap leads to.
func (l *loadTable) listNeighbours(placement []int) (all [][]int) {
	var counts [resourceHosts]int
	for _, host := range placement {
		counts[host]++
	}

	for vm, from := range placement {
		for to := range resourceHosts {
			if to != from && counts[to] < l.site.countSlots() {
				moved := slices.Clone(placement)
				moved[vm] = to
				all = append(all, moved)
			}
		}

		for other, to := range placement[:vm] {
			if to != from {
				swapped := slices.Clone(placement)
				swapped[vm], swapped[other] = to, from
				all = append(all, swapped)
			}
		}
	}
	return all
}
