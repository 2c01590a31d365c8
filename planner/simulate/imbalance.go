package simulate

import "math"

// imbalanceBalancer follows the rules and defaults of the balancer of Proxmox VE 9.2, with the scheduler
// "dynamic", the method "bruteforce" and all guests under HA. It is a model, not that program.
//
// A host's load is the mean of its shares of CPU and of memory in use. The imbalance is the standard
// deviation of the loads over their mean, as a share of the most that it can be with so many hosts. If it
// stays above the threshold for three rounds, the one move is made that lowers it most, provided that this
// is by a tenth. Nothing is decided while a VM migrates.
type imbalanceBalancer struct {
	threshold float64 // of the imbalance, 0..1
	rounds    int     // in a step

	demand     []float64 // MIPS of each VM at the last sample
	aboveSince float64   // s; infinite while the imbalance is not above the threshold
	isSettled  bool      // no move will follow from the last sample
}

const (
	// imbalanceHold is the time in s from the first to the third round, and imbalanceCycle that of all three.
	imbalanceHold, imbalanceCycle = 20, 30
	imbalanceMargin               = 0.1
)

func (p *imbalanceBalancer) prepareRun(st *simulation) error {
	updates := st.setup.updatesPerStep()
	p.rounds = updates * max(1, int(st.setup.Step/imbalanceCycle)/updates)
	p.demand, p.aboveSince = make([]float64, len(st.vms)), math.Inf(1)
	return nil
}

func (p *imbalanceBalancer) roundsPerStep() int { return p.rounds }

func (p *imbalanceBalancer) canSkipRound(float64) bool { return p.isSettled }

func (p *imbalanceBalancer) chooseMigrations(st *simulation, sample bool) []Move {
	if sample {
		for v := range st.vms {
			p.demand[v] = st.vms[v].requested
		}
		p.isSettled = st.warming
	}
	if p.isSettled || len(st.migrations) > 0 {
		return nil
	}
	loads, all := p.measureLoads(st)
	before := all.imbalance()
	if before <= p.threshold {
		p.aboveSince, p.isSettled = math.Inf(1), true
		return nil
	}
	if p.aboveSince = min(p.aboveSince, st.now); st.now-p.aboveSince < imbalanceHold {
		return nil
	}
	p.aboveSince = math.Inf(1)
	migration, after := p.findBestMigration(st, loads, all)
	if after > (1-imbalanceMargin)*before {
		p.isSettled = true
		return nil
	}
	return []Move{migration}
}

// loadOn is what VM v adds to the load of host i.
func (p *imbalanceBalancer) loadOn(st *simulation, v, i int) float64 {
	return (p.demand[v]/st.hosts[i].capacity + st.vms[v].Memory/st.hosts[i].Memory) / 2
}

func (p *imbalanceBalancer) measureLoads(st *simulation) (loads []float64, all loadSums) {
	loads = make([]float64, len(st.hosts))
	for i := range st.hosts {
		if st.hosts[i].unmanaged {
			continue
		}
		for _, v := range st.hosts[i].vms {
			loads[i] += p.loadOn(st, v, i)
		}
		all.hosts++
		all = all.withChange(0, loads[i])
	}
	return loads, all
}

// findBestMigration returns the move that leaves the least imbalance, and that imbalance: infinite if no VM can move.
func (p *imbalanceBalancer) findBestMigration(st *simulation, loads []float64, all loadSums) (best Move, least float64) {
	least = math.Inf(1)
	for v := range st.vms {
		from := st.vms[v].home
		if from < 0 || st.hosts[from].unmanaged {
			continue
		}
		without := all.withChange(loads[from], -p.loadOn(st, v, from))
		for to := range st.hosts {
			if to == from || st.hosts[to].unmanaged || !st.memoryFits(to, v) {
				continue
			}
			if after := without.withChange(loads[to], p.loadOn(st, v, to)).imbalance(); after < least {
				best, least = Move{VM: v, To: to}, after
			}
		}
	}
	return best, least
}

// loadSums has enough of the hosts' loads to give their imbalance.
type loadSums struct{ hosts, sum, squares float64 }

// withChange returns the sums after one host's load has changed by some amount.
func (s loadSums) withChange(load, by float64) loadSums {
	return loadSums{s.hosts, s.sum + by, s.squares + by*(2*load+by)}
}

// imbalance is 0 for equal loads, and 1 if one host has all.
func (s loadSums) imbalance() float64 {
	if s.hosts < 2 || s.sum <= 0 {
		return 0
	}
	return math.Sqrt(max(0, s.hosts*s.squares/(s.sum*s.sum)-1) / (s.hosts - 1))
}
