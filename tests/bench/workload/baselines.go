package workload

import (
	"fmt"
	"slices"
	"strings"

	"headroom/planner/simulate"
)

// Baseline is a simulated balancer that aims at CPU contention.
type Baseline struct {
	Policy string
	// Interval is the time between two decisions, in seconds.
	Interval int
	// HasHeadStart lets it balance the recorded means of the week before the replay first.
	HasHeadStart bool
}

// FixedBaseline is the one that headroom is judged against on all sites.
var FixedBaseline = Baseline{Policy: "reactive-90", Interval: 60}

// String returns its name.
func (b Baseline) String() string {
	name := fmt.Sprintf("%s every %d s", b.Policy, b.Interval)
	if b.HasHeadStart {
		name += " with a head start"
	}
	return name
}

// ListBaselines returns each policy at each interval, without a head start.
func ListBaselines(intervals ...int) (all []Baseline) {
	for _, interval := range intervals {
		for _, policy := range simulate.Rivals() {
			if strings.HasPrefix(policy, "reactive") || strings.HasPrefix(policy, "balance") {
				all = append(all, Baseline{Policy: policy, Interval: interval})
			}
		}
	}
	return all
}

// ListAllBaselines returns each policy at each interval that suits some hardware, without and with a head start.
func ListAllBaselines(hardware Hardware) (all []Baseline) {
	intervals := []int{60, 300, 3600}
	if hardware == FastLinks { // elsewhere a copy takes minutes
		intervals = append(intervals, 10)
	}
	for _, b := range ListBaselines(intervals...) {
		all = append(all, b)
		b.HasHeadStart = true
		all = append(all, b)
	}
	return all
}

// BaselinePlayer plays baselines on the placements of one site. It samples the demand once for each interval.
type BaselinePlayer struct {
	samples map[int][]simulate.VM
}

// Play returns the migrations of a baseline, and the site with the placement from which they start.
func (p *BaselinePlayer) Play(s *Site, b Baseline) (*Site, []Migration, error) {
	if b.HasHeadStart {
		earlier, err := s.simulatePolicy(s.sampleHistory(b.Interval), b.Policy)
		if err != nil {
			return nil, nil, fmt.Errorf("%v: %w", b, err)
		}
		hosts := slices.Clone(s.Start)
		for _, m := range earlier {
			hosts[m.VM] = m.To
		}
		s = s.WithPlacement(hosts)
	}
	if p.samples == nil {
		p.samples = map[int][]simulate.VM{}
	}
	if p.samples[b.Interval] == nil {
		p.samples[b.Interval] = s.sampleEvery(b.Interval)
	}
	setup := s.Setup
	setup.VMs = p.samples[b.Interval]
	setup.Step, setup.Steps, setup.Warmup = float64(b.Interval), s.CountSeconds()/b.Interval, 60/b.Interval+1
	migrations, err := s.simulatePolicy(setup, b.Policy)
	if err != nil {
		return nil, nil, fmt.Errorf("%v: %w", b, err)
	}
	return s, migrations, nil
}

// sampleEvery returns the VMs as a balancer sees them: each step has the mean demand of the interval before it.
func (s *Site) sampleEvery(interval int) []simulate.VM {
	vms := slices.Clone(s.VMs)
	for i := range vms {
		vms[i].Demand = averageBefore(s.Demand[i], interval, 1/float32(vms[i].VCPUs))
	}
	return vms
}

// sampleHistory returns the week before the replay as a balancer sees it, in steps of at least five minutes.
func (s *Site) sampleHistory(interval int) simulate.Setup {
	steps := max(1, interval/StepSeconds)
	setup := s.Setup
	setup.Step, setup.Steps, setup.Warmup = float64(steps*StepSeconds), HistorySteps/steps, 1
	setup.VMs = slices.Clone(s.VMs)
	for i := range setup.VMs {
		setup.VMs[i].Demand = averageBefore(s.VMs[i].Demand[:HistorySteps], steps, 1)
	}
	return setup
}

// averageBefore returns for each group of values the scaled mean of the group before it. The first has its own.
func averageBefore(values []float32, group int, scale float32) []float32 {
	means := make([]float32, len(values)/group)
	for i := 1; i < len(means); i++ {
		means[i] = scale * float32(SumExcess(values[(i-1)*group:i*group], 0)) / float32(group)
	}
	means[0] = means[1]
	return means
}

func (s *Site) simulatePolicy(setup simulate.Setup, policy string) (migrations []Migration, err error) {
	keep := func(m simulate.MoveSummary) {
		disk, memory := s.CopySeconds(m.VM)
		start := max(m.Start, m.End-disk-memory) // it costs nothing to wait for the link
		migrations = append(migrations, Migration{VM: m.VM, From: m.From, To: m.To, Start: start, End: m.End})
	}
	_, err = simulate.Run(setup, simulate.Options{Policy: policy, Seed: 1, NoVerdicts: true, OnlyLosses: true, OnMove: keep})
	return migrations, err
}
