package harness

import (
	"errors"
	"math/rand/v2"
	"slices"

	"headroom/tests/bench/workload"
)

// The times of an overload, in steps of the trace.
const (
	// leadSteps before it let the near forecasts settle.
	leadSteps     = 2 * stepsPerFar
	overloadSteps = 24
	// rampSteps is how long the demand of every second overload rises. The others begin at once.
	rampSteps = 4
	// The history does not explain it: the host was not full within marginSteps of that time on any earlier day.
	marginSteps = 6
)

const (
	// The host comes to need leastLoad to mostLoad of its cores, and then at least lastingLoad for an hour.
	leastLoad, mostLoad = 1.1, 1.4
	lastingLoad         = 1.05
	// maxClusterLoad of all cores leaves capacity for relief.
	maxClusterLoad = 0.85
	maxDraws       = 10000
)

// Overload is a few hours of a site, in which some VMs of one host need more than their history shows.
type Overload struct {
	site  *workload.Site
	known Knowledge
	host  int
	// ramp is the number of steps in which the demand rises.
	ramp int
}

// DrawOverload returns a random overload of a site. No balancer has a part in that choice.
func DrawOverload(s *workload.Site, known Knowledge, seed uint64) (*Overload, error) {
	random := rand.New(rand.NewPCG(s.Seed, seed))
	starts := (s.CountSeconds()/workload.StepSeconds - leadSteps - overloadSteps) / stepsPerFar
	for range maxDraws {
		o := cutOverload(s, known, stepsPerFar*random.IntN(starts))
		o.host, o.ramp = random.IntN(len(s.Hosts)), rampSteps*int(seed%2)
		if o.isExplained() {
			continue
		}
		raised := o.raiseDemand(leastLoad+(mostLoad-leastLoad)*random.Float64(), random)
		if o.isLastingAndAvoidable() {
			return o, o.relearnVMs(raised)
		}
	}
	return nil, errors.New("no overload of " + s.Recipe.Name + " lasts and can be relieved")
}

// cutOverload returns the site and its knowledge from a step on.
func cutOverload(s *workload.Site, known Knowledge, step int) *Overload {
	o := &Overload{site: s.WithPlacement(s.Start)}
	o.site.Demand = nil
	for vm, k := range known {
		o.site.Demand = append(o.site.Demand, s.Demand[vm][step*workload.StepSeconds:][:(leadSteps+overloadSteps)*workload.StepSeconds])
		o.known = append(o.known, vmKnowledge{Moments: k.Moments[step*roundsPerStep:], Levels: k.Levels[step:],
			BurstVariances: k.BurstVariances[step:], Far: k.Far[step/stepsPerFar:]})
	}
	return o
}

func (o *Overload) hostCores() float64 { return float64(o.site.Hosts[o.host].PEs) }

func (o *Overload) isExplained() bool {
	for day := range 7 {
		sameTime := leadSteps + day*workload.DaySteps
		for step := sameTime - marginSteps; step <= sameTime+o.ramp+marginSteps; step++ {
			var load float32
			for vm, host := range o.site.Start {
				if host == o.host {
					load += o.known[vm].Levels[step]
				}
			}
			if float64(load) > o.hostCores() {
				return true
			}
		}
	}
	return false
}

// meanOfStep returns the mean of a step of the overload.
func meanOfStep(seconds []float32, step int) float64 {
	return workload.SumExcess(seconds[(leadSteps+step)*workload.StepSeconds:][:workload.StepSeconds], 0) / workload.StepSeconds
}

// raiseDemand adds demand to random VMs of the host, until that has a load after the ramp. It returns these VMs.
func (o *Overload) raiseDemand(load float64, random *rand.Rand) (raised []int) {
	lacking := load*o.hostCores() - meanOfStep(o.site.ListLoads(nil)[o.host], o.ramp)
	for _, vm := range random.Perm(len(o.known)) {
		vcpus := float64(o.site.VMs[vm].VCPUs)
		more := min(lacking, vcpus-meanOfStep(o.site.Demand[vm], o.ramp))
		if o.site.Start[vm] != o.host || more <= 0 {
			continue
		}
		demand := slices.Clone(o.site.Demand[vm])
		raising := demand[leadSteps*workload.StepSeconds:]
		for second := range raising {
			share := min(1, float64(second+1)/float64(o.ramp*workload.StepSeconds+1))
			raising[second] = min(float32(vcpus), raising[second]+float32(share*more))
		}
		o.site.Demand[vm] = demand
		raised = append(raised, vm)
		lacking -= more
	}
	return raised
}

func (o *Overload) isLastingAndAvoidable() bool {
	loads := o.site.ListLoads(nil)
	for step := o.ramp; step < o.ramp+overloadSteps/2; step++ {
		total := 0.0
		for _, seconds := range loads {
			total += meanOfStep(seconds, step)
		}
		if meanOfStep(loads[o.host], step) < lastingLoad*o.hostCores() || total > maxClusterLoad*o.site.CountCores() {
			return false
		}
	}
	return true
}

// relearnVMs replaces the knowledge of some VMs. Their far forecasts do not learn of the overload.
func (o *Overload) relearnVMs(vms []int) error {
	for _, vm := range vms {
		k := &o.known[vm]
		if err := k.learnNear(o.site.Demand[vm]); err != nil {
			return err
		}
		k.Levels = slices.Clone(k.Levels[:workload.HistorySteps])
		for step := range slices.Chunk(o.site.Demand[vm], workload.StepSeconds) {
			var seconds []float64
			for _, cores := range step {
				seconds = append(seconds, float64(cores))
			}
			_, level := summariseStep(seconds)
			k.Levels = append(k.Levels, float32(level))
		}
	}
	return nil
}

// Relief is what the planners have done about an overload.
type Relief struct {
	// Seconds is the time from the end of the ramp until the host's mean demand of the next five minutes fits, or the overload ends.
	Seconds int
	// Lost is the loss of all hosts, in core-seconds.
	Lost float64
}

// Relieve lets the planners begin with the overload, so that it meets every planner in the same placement.
func (o *Overload) Relieve(options Options) Relief {
	options.From = leadSteps * workload.StepSeconds
	migrations := workload.SortByEnd(Play(o.site, o.known, options))
	loads := o.site.ListLoads(migrations)
	var r Relief
	for host, seconds := range loads {
		r.Lost += workload.SumExcess(seconds[options.From:], float64(o.site.Hosts[host].PEs))
	}
	for rest := loads[o.host][options.From+o.ramp*workload.StepSeconds:]; len(rest) >= workload.StepSeconds; rest = rest[roundSeconds:] {
		if workload.SumExcess(rest[:workload.StepSeconds], 0) <= o.hostCores()*workload.StepSeconds {
			break
		}
		r.Seconds += roundSeconds
	}
	return r
}
