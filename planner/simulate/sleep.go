package simulate

import (
	"errors"
	"math"
	"slices"

	"headroom/planner"
)

// Sleep says when hosts switch off and on. All hosts must be alike. No boot and no move fails.
type Sleep struct {
	// Price is the planner's AwakePrice. Under the policy headroom hosts sleep and wake by the rules of package room.
	Price planner.CoreSeconds

	// Under the policies reactive and balance a central rule in the manner of VMware's DPM decides. A host sleeps
	// if it was below the share Low for Window samples, and one is woken for what is above High.
	Low, High float64
	Window    int
	// ByMeans lets a VM count with its mean in the window. Else two standard deviations are added, up to its peak.
	ByMeans bool
}

// A host draws power while it boots and stops. Both are in s.
const (
	bootSeconds = 600
	stopSeconds = 120
)

type powerState int

const (
	awake powerState = iota
	emptying
	stopping
	asleep
	booting
)

// sleepRule decides after each sample, when the policy has begun its moves.
type sleepRule interface {
	// chooseWakes returns the sleepers that are needed beside the hosts that boot.
	chooseWakes() []int
	// chooseSleepingHost returns a host and the moves that empty it; -1: none.
	chooseSleepingHost() (int, []Move)
	// confirmSleep says whether a host that has become empty still sleeps.
	confirmSleep(i int) bool
}

// switches is the state of the hosts' power in a run.
type switches struct {
	run   *run
	rule  sleepRule
	hosts []hostPower
	// seconds of all hosts have passed until countedUntil, and in poweredSeconds of them a host drew power.
	seconds, poweredSeconds, countedUntil float64
	wakes                                 int
}

type hostPower struct {
	state   powerState
	endsAt  float64   // of a boot or stop, s
	wokenAt []float64 // the ends of its boots, s
}

func newSwitches(r *run) (*switches, error) {
	first := r.hosts[0].Host
	if slices.ContainsFunc(r.setup.Hosts, func(h Host) bool { return h.PEs != first.PEs || h.MIPS != first.MIPS || h.Memory != first.Memory }) ||
		r.Faults != (Faults{}) || r.traffic || !r.setup.EnforceMemory || !r.setup.KeepIdle || r.setup.hasShortSteps() {
		return nil, errors.New("hosts sleep only in a corrected setup with equal hosts and samples of minutes, without limits for traffic and without faults")
	}
	s := &switches{run: r, hosts: make([]hostPower, len(r.hosts)), countedUntil: -1}
	switch p := r.policy.(type) {
	case *headroomPolicy:
		p.policy.Strategy, p.policy.AwakePrice = planner.StrategyPack, r.Sleep.Price
		s.rule = &priceRule{switches: s, agents: p}
		return s, p.policy.Validate()
	case *balancer, *reactivePolicy:
		if band := r.Sleep; !(band.Low >= 0 && band.Low < band.High) || band.Window < 1 {
			return nil, errors.New("the band for sleep needs 0 <= Low < High, and a Window of at least one sample")
		}
		s.rule = &bandRule{switches: s, Sleep: *r.Sleep}
		return s, nil
	}
	return nil, errors.New("hosts sleep only under the policies headroom, reactive and balance")
}

func (s *switches) awakeShare() float64 {
	if s.seconds == 0 {
		return 1
	}
	return s.poweredSeconds / s.seconds
}

func (s *switches) listHosts(state powerState) (out []int) {
	for i := range s.hosts {
		if s.hosts[i].state == state {
			out = append(out, i)
		}
	}
	return out
}

// setState changes the power of a host. No policy moves a VM from or to one that is not awake.
func (s *switches) setState(i int, state powerState, endsAt float64) {
	s.hosts[i].state, s.hosts[i].endsAt = state, endsAt
	s.run.hosts[i].unmanaged = state != awake
	if a, ok := s.run.policy.(*headroomPolicy); ok {
		a.hosts[i].dead, a.hosts[i].risk, a.stale[i] = state != awake, 0, true
	}
}

// advanceTo counts the time until t, and ends the drains, stops and boots that are due.
func (s *switches) advanceTo(t float64) {
	passed := 0.0
	if s.countedUntil >= 0 {
		passed = t - s.countedUntil
	}
	s.countedUntil = t
	for i := range s.hosts {
		h := &s.hosts[i]
		if s.seconds += passed; h.state != asleep {
			s.poweredSeconds += passed
		}
		switch {
		case h.state == emptying && len(s.run.hosts[i].vms) > 0:
		case h.state == emptying && s.rule.confirmSleep(i):
			s.setState(i, stopping, t+stopSeconds)
		case h.state == emptying:
			s.setState(i, awake, 0)
		case h.state == stopping && t >= h.endsAt:
			s.setState(i, asleep, 0)
		case h.state == booting && t >= h.endsAt:
			h.wokenAt = append(h.wokenAt, t)
			s.setState(i, awake, 0)
		}
	}
}

// decide wakes hosts, or lets one empty itself. None does while another one boots or empties itself.
func (s *switches) decide() {
	if len(s.listHosts(asleep)) > 0 {
		for _, i := range s.rule.chooseWakes() {
			s.setState(i, booting, s.run.now+bootSeconds)
			s.wakes++
		}
	}
	if len(s.listHosts(booting))+len(s.listHosts(emptying)) > 0 {
		return
	}
	if i, migrations := s.rule.chooseSleepingHost(); i >= 0 {
		for _, m := range migrations {
			s.run.beginMigration(m)
		}
		s.setState(i, emptying, 0)
	}
}

// countNeeded returns how many hosts the sums of memory and of the present demand fill, and one more for a loss.
func (s *switches) countNeeded() int {
	var memory, mips float64
	for v := range s.run.vms {
		memory, mips = memory+s.run.vms[v].Memory, mips+s.run.vms[v].requested
	}
	h := &s.run.hosts[0]
	return 1 + int(math.Ceil(max(memory/h.Memory, mips/h.capacity)))
}
