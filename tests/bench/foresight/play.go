package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/planner"
	"headroom/planner/simulate"
	"headroom/predict"
)

// scenario is a cluster with the demand of its VMs.
type scenario struct {
	link float64 // between two hosts, Gbit/s
	vms  []vmSpec
	// VMs may move from begin to end, in seconds since 1970. The policy observes them
	// for warmUp before.
	begin, end int64
	seed       uint64
	bursts     []window // between begin and end, in the scenarios of one burst
}

// vmSpec is one VM of a scenario.
type vmSpec struct {
	memory  float64 // GiB
	host    int     // at the beginning
	demand  demand
	history *simulate.Past // nil: not learned yet
}

const (
	warmUp     = 30 * minute
	pastNights = 14
	hostMemory = 1024 // GiB; never scarce here
	vmCPUs     = 8
	coreMIPS   = 2000
	linkShare  = 0.94 // of the link's rate that a copy reaches
	dirtyRate  = 15   // MiB/s, of a VM of average size
)

// learnHistory lets the VMs that have no past learn the nights until a time.
func learnHistory(vms []vmSpec, until int64) error {
	const interval = int64(predict.NextDayInterval / time.Second)
	errs := make([]error, len(vms))
	forEach(len(vms), func(i int) {
		if vms[i].history != nil {
			return
		}
		var cores, peaks []float32
		for at := until - pastNights*day; at < until; at += interval {
			cores = append(cores, float32(vms[i].demand.mean(window{at, at + interval})))
			if until-at <= planner.PastSteps*interval {
				peaks = append(peaks, float32(vms[i].demand.peak(window{at, at + interval})))
			}
		}
		if vms[i].history, errs[i] = simulate.LearnPast(cores); errs[i] == nil {
			vms[i].history = vms[i].history.WithPeaks(peaks)
		}
	})
	return errors.Join(errs...)
}

// buildSetup returns the scenario for the simulator, with a step for each second.
func (s *scenario) buildSetup() simulate.Setup {
	first := s.begin - warmUp
	out := simulate.Setup{Step: 1, Steps: int(s.end - first), Warmup: warmUp, CoreMIPS: coreMIPS, SharedLinks: true}.Corrected()
	for i := range hostCount {
		out.Hosts = append(out.Hosts, simulate.Host{ID: fmt.Sprintf("host%d", i), PEs: hostCores, MIPS: coreMIPS,
			Memory: 1024 * hostMemory, Bandwidth: linkShare * s.link * 1e9 / 8 / (1 << 20), Power: &simulate.PowerML110G5})
	}
	memory := 0.0
	for i, v := range s.vms {
		shares := make([]float32, out.Steps)
		for k := range shares {
			shares[k] = float32(min(1, v.demand(first+int64(k))/vmCPUs))
		}
		out.VMs = append(out.VMs, simulate.VM{ID: fmt.Sprintf("vm%d", i), VCPUs: vmCPUs, MIPS: vmCPUs * coreMIPS,
			Memory: 1024 * v.memory, Demand: shares, Past: v.history})
		out.Start, memory = append(out.Start, v.host), memory+1024*v.memory
	}
	out.DirtyShare = dirtyRate * float64(len(s.vms)) / memory
	return out
}

// outcome is what a policy has made of a scenario.
type outcome struct {
	span       window
	sums       []float64 // the contention until the beginning of each second of span, and until its end
	migrations []migration
	// migrationLoss is the work that VMs lost by being moved, in core-seconds. It is not part of sums.
	migrationLoss float64
}

// migration is a migration from its start until the VM runs elsewhere.
type migration struct {
	window
	vm, home, destination int
	why                   string
}

// play runs the scenario, which has this setup, under a policy.
func (s *scenario) play(setup simulate.Setup, o simulate.Options) (*outcome, error) {
	out, first := &outcome{span: window{s.begin, s.end}, sums: []float64{0}}, s.begin-warmUp
	o.Seed, o.NoVerdicts, o.OnlyLosses = s.seed, true, true
	o.OnStep = func(x simulate.StepSummary) { out.sums, out.migrationLoss = append(out.sums, x.Contention), x.MoveLoss }
	o.OnMove = func(m simulate.MoveSummary) {
		out.migrations = append(out.migrations, migration{window{first + int64(m.Start), first + int64(m.End) + 1}, m.VM, m.From, m.To, m.Reason})
	}
	_, err := simulate.Run(setup, o)
	return out, err
}

// sumContention is the contention within a window, in core-seconds.
func (c *outcome) sumContention(w window) float64 {
	until := func(at int64) float64 { return c.sums[min(max(at, c.span.from), c.span.to)-c.span.from] }
	return until(w.to) - until(w.from)
}

// sumLost is all the work that the VMs did not get, in core-seconds.
func (c *outcome) sumLost() float64 { return c.sumContention(c.span) + c.migrationLoss }

// lastContention is when the last contention ends, or the scenario begins if there is none.
func (c *outcome) lastContention() int64 {
	const rounding = 1e-6
	total := c.sumContention(c.span)
	return c.span.from + int64(slices.IndexFunc(c.sums, func(sum float64) bool { return sum >= total-rounding }))
}

// lastMigration is when the last migration ended, or will end; 0: there was none.
func (c *outcome) lastMigration() (end int64) {
	for _, m := range c.migrations {
		end = max(end, m.to)
	}
	return end
}

// mostMigrations is how often the VM that moved most has moved.
func (c *outcome) mostMigrations() (most int) {
	count := map[int]int{}
	for _, m := range c.migrations {
		count[m.vm]++
		most = max(most, count[m.vm])
	}
	return most
}

// describeEvents has a line for each migration, and for each ten minutes with contention.
func (c *outcome) describeEvents() string {
	var lines []string
	clock := func(at int64) string { return time.Unix(at, 0).UTC().Format(time.TimeOnly) }
	for _, m := range c.migrations {
		lines = append(lines, fmt.Sprintf("  %s vm%d from host%d to host%d in %d s: %s\n",
			clock(m.from), m.vm, m.home, m.destination, m.to-m.from, cmp.Or(m.why, "no reason given")))
	}
	for at := c.span.from; at < c.span.to; at += 10 * minute {
		if unserved := c.sumContention(window{at, at + 10*minute}); unserved > calm {
			lines = append(lines, fmt.Sprintf("  %s %.0f core-seconds of contention within ten minutes\n", clock(at), unserved))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}
