package simulate

import (
	"math/rand/v2"
	"slices"
)

// A return to the last host within returnWindow counts as ping-pong. A move is evaluated
// by the helpWindow after it, which is as long as agents look ahead. Both are in s.
const (
	returnWindow = 2 * 3600
	helpWindow   = 24 * 3600
)

// runCounts counts what happened in a run.
type runCounts struct {
	energy        float64 // J
	migrations    int
	failed        int
	refused       int
	bytes         float64 // MiB
	downtime      float64 // s
	migrationLoss float64 // MIPS * s
	pingPongs     int
	unhelpful     int
	harmful       int
	balance       hostBalance

	faults Faults
	rng    *rand.Rand
}

// Faults are injected into a run; the zero value injects none. Shares are probabilities,
// 0..1. LostGossip, StaleOffers, DeadAgents and WrongForecasts concern only the policy
// headroom.
type Faults struct {
	FailedMigrations float64 // migrations that fail
	SlowMigrations   float64 // migrations that take four times as long
	LostGossip       float64 // digests that are lost in a round
	StaleOffers      float64 // offers that are too old
	DeadAgents       float64 // hosts whose agent does not run
	UnmanagedHosts   float64 // hosts that no policy can move a VM from or to, because its daemon there is dead
	WrongForecasts   float64 // largest relative error of forecasts; each VM has its own
}

const (
	slowFactor   = 4
	copySlowdown = 0.1 // of a VM while it is copied
)

func (t *runCounts) drawEvent(p float64) bool { return p > 0 && t.rng.Float64() < p }

func (t *runCounts) drawSlowdown() float64 {
	if t.drawEvent(t.faults.SlowMigrations) {
		return slowFactor
	}
	return 1
}

func (t *runCounts) drawFailure() bool { return t.drawEvent(t.faults.FailedMigrations) }

func (t *runCounts) countStarted(st *simulation, f migration) {
	t.migrations++
	t.bytes += f.bytes
	t.migrationLoss += st.vms[f.vm].requested * (copySlowdown*(f.end-f.copyStart) + f.downtime)
	if f.fails {
		t.failed++
	}
}

// countEnded evaluates a move by the demand that is recorded for the day after it.
func (t *runCounts) countEnded(st *simulation, f migration) {
	g := &st.vms[f.vm]
	t.downtime += f.downtime
	if g.lastFrom == f.to && st.now-g.leftAt <= returnWindow {
		t.pingPongs++
	}
	if f.from < 0 || st.noVerdicts {
		return
	}
	switch gain := st.avoidedContention(f); {
	case gain < -1e-9:
		t.harmful++
		t.unhelpful++
	case gain <= 1e-9:
		t.unhelpful++
	}
}

// avoidedContention is the contention that a move avoids at both hosts together in the
// coming day, in MIPS * s, if all other VMs stay.
func (st *simulation) avoidedContention(f migration) float64 {
	from, to := &st.hosts[f.from], &st.hosts[f.to]
	x := &st.dayScratch
	x.times = x.times[:0]
	for t := st.now; t < st.now+helpWindow; t += st.setup.Step {
		x.times = append(x.times, t)
	}
	gain := 0.0
	for kind := cpuKind; kind < trafficKinds; kind++ {
		if kind != cpuKind && !st.traffic {
			break
		}
		x.here, x.there, x.own = x.zeroValues(x.here), x.zeroValues(x.there), x.zeroValues(x.own)
		st.addHostDemand(kind, from, f.vm, x.here)
		st.addHostDemand(kind, to, f.vm, x.there)
		st.addVMDemand(kind, &st.vms[f.vm], x.own)
		for k, u := range x.own {
			here, there := x.here[k], x.there[k]
			gain += from.contentionOf(kind, here+u) + to.contentionOf(kind, there) - from.contentionOf(kind, here) - to.contentionOf(kind, there+u)
		}
	}
	return gain * st.setup.Step
}

// cpuKind is demand for CPU where kinds of traffic are numbered, too.
const cpuKind = -1

// contentionOf is the part of a demand that the host cannot serve, in MIPS.
func (h *hostState) contentionOf(kind int, asked float64) float64 {
	if kind == cpuKind {
		return max(0, asked-h.capacity)
	}
	return h.trafficContention(kind, asked)
}

// dayDemand is scratch space of avoidedContention: the times of the coming day in s,
// and the demand at each in MIPS or MB/s, of both hosts without the VM and of the VM.
type dayDemand struct{ times, here, there, own []float64 }

// zeroValues returns x with a zero for every time.
func (h *dayDemand) zeroValues(x []float64) []float64 {
	x = slices.Grow(x[:0], len(h.times))[:len(h.times)]
	clear(x)
	return x
}

// addHostDemand adds the demand of the VMs of host h, except VM v, to sum.
func (st *simulation) addHostDemand(kind int, h *hostState, v int, sum []float64) {
	for _, w := range h.vms {
		if g := &st.vms[w]; w != v && !h.isReceiving(w) && !g.deleted {
			st.addVMDemand(kind, g, sum)
		}
	}
}

// addVMDemand adds the demand of VM g in the coming day to sum.
func (st *simulation) addVMDemand(kind int, g *vmState, sum []float64) {
	demand, scale := g.Demand, g.MIPS
	if kind != cpuKind {
		demand, scale = g.trafficSeries(kind), 1
	}
	step := int(st.now / st.setup.Step)
	from, _ := stepEnds(demand, step)
	for k, t := range st.dayScratch.times { // one in each step
		to := from // after the trace
		if step+1 < len(demand) {
			to = recordedOrZero(demand[step+1])
		}
		sum[k] += st.interpolate(from, to, step, t) * scale
		from, step = to, step+1
	}
}
