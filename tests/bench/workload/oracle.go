package workload

import "slices"

const (
	// The oracle sees the demand in steps of oracleStep seconds. The other constants count such steps.
	oracleStep     = 10
	oracleInterval = 120 / oracleStep
	oracleHorizon  = 24 * 3600 / oracleStep
	// Beyond oracleSoon, a saving counts half.
	oracleSoon = 3600 / oracleStep
	// oracleLeastGain is in core-seconds.
	oracleLeastGain = 20
)

// oracle knows the true demand of the next day, bursts included.
type oracle struct {
	*Site
	demand, loads [][]float32 // by VM and by host
	hostOf        []int
	memory        []float64
	// These are the steps until which a host sends or receives a VM, and a VM is copied.
	sendsUntil, receivesUntil, busyUntil []int
}

// PlayOracle returns the migrations of a balancer that knows the future. Every two minutes it greedily starts those that
// save most after their copy. It swaps no VMs, so it is neither a bound nor attainable.
func (s *Site) PlayOracle() (migrations []Migration) {
	o := s.newOracle()
	for now := oracleInterval / 2; now < len(o.loads[0]); now += oracleInterval {
		for m, ok := o.findBest(now); ok; m, ok = o.findBest(now) {
			o.applyMigration(m)
			migrations = append(migrations, m)
		}
	}
	return migrations
}

func (s *Site) newOracle() *oracle {
	hosts, steps := len(s.Hosts), s.CountSeconds()/oracleStep
	o := &oracle{Site: s, hostOf: slices.Clone(s.Start), memory: make([]float64, hosts),
		sendsUntil: make([]int, hosts), receivesUntil: make([]int, hosts), busyUntil: make([]int, len(s.VMs))}
	for range hosts {
		o.loads = append(o.loads, make([]float32, steps))
	}
	for vm, host := range o.hostOf {
		means := make([]float32, steps)
		for step := range means {
			means[step] = float32(SumExcess(s.Demand[vm][step*oracleStep:][:oracleStep], 0)) / oracleStep
		}
		o.demand = append(o.demand, means)
		addSeries(o.loads[host], means, 1)
		o.memory[host] += s.VMs[vm].Memory
	}
	return o
}

func (o *oracle) findBest(now int) (best Migration, isFound bool) {
	most, end := float32(oracleLeastGain), min(len(o.loads[0]), now+oracleHorizon)
	for from := range o.Hosts {
		if o.sendsUntil[from] > now {
			continue
		}
		overloaded := o.listOverloadedSteps(from, now, end)
		for vm, host := range o.hostOf {
			disk, memory := o.CopySeconds(vm)
			m := Migration{VM: vm, From: from, Start: float64(now * oracleStep), End: float64(now*oracleStep) + disk + memory}
			if host != from || o.busyUntil[vm] > now || arrivalStep(m) >= end || len(overloaded) == 0 {
				continue
			}
			gain := o.sumSavings(m, overloaded, now) - float32(o.ComputeCost(m))
			for m.To = 0; m.To < len(o.Hosts) && gain > most; m.To++ {
				if m.To == from || o.receivesUntil[m.To] > now || o.memory[m.To]+o.VMs[vm].Memory > o.Hosts[m.To].Memory {
					continue
				}
				if net := gain - o.sumHarm(m, now, end, gain-most); net > most {
					best, most, isFound = m, net, true
				}
			}
		}
	}
	return best, isFound
}

func arrivalStep(m Migration) int { return int(m.End/oracleStep) + 1 }

func weighStep(step, now int) float32 {
	if step < now+oracleSoon {
		return oracleStep
	}
	return oracleStep / 2
}

func (o *oracle) listOverloadedSteps(host, now, end int) (steps []int) {
	cores := float32(o.Hosts[host].PEs)
	for step, load := range o.loads[host][now:end] {
		if load > cores {
			steps = append(steps, now+step)
		}
	}
	return steps
}

// sumSavings returns what a migration saves at its source.
func (o *oracle) sumSavings(m Migration, overloaded []int, now int) (sum float32) {
	cores, arrival := float32(o.Hosts[m.From].PEs), arrivalStep(m)
	for _, step := range overloaded {
		if step >= arrival {
			sum += weighStep(step, now) * min(o.demand[m.VM][step], o.loads[m.From][step]-cores)
		}
	}
	return sum
}

// sumHarm returns what a migration adds at its destination. It stops counting beyond a limit.
func (o *oracle) sumHarm(m Migration, now, end int, limit float32) (sum float32) {
	cores, loads, demand := float32(o.Hosts[m.To].PEs), o.loads[m.To][:end], o.demand[m.VM][:end]
	for step := arrivalStep(m); step < end && sum < limit; step++ {
		if excess := loads[step] + demand[step] - cores; excess > 0 {
			sum += weighStep(step, now) * min(excess, demand[step])
		}
	}
	return sum
}

func (o *oracle) applyMigration(m Migration) {
	arrival := arrivalStep(m)
	addSeries(o.loads[m.From][arrival:], o.demand[m.VM][arrival:], -1)
	addSeries(o.loads[m.To][arrival:], o.demand[m.VM][arrival:], 1)
	o.memory[m.From] -= o.VMs[m.VM].Memory
	o.memory[m.To] += o.VMs[m.VM].Memory
	o.hostOf[m.VM] = m.To
	o.busyUntil[m.VM], o.sendsUntil[m.From], o.receivesUntil[m.To] = arrival, arrival, arrival
}
