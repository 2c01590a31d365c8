package simulate

import (
	"cmp"
	"slices"
	"time"

	"headroom/planner"
	"headroom/planner/room"
	"headroom/predict"
)

// How often the rules are asked, in s. Agents ask more often, which would take too long here.
const (
	// failoverEvery is for the whole of ChooseWake. Its part for risk is asked after each sample with a risk.
	failoverEvery = 3600
	// sleepEvery is for ChooseSleeper, and sleepRetry for that after it has said no.
	sleepEvery = 900
	sleepRetry = 3600
)

// priceRule lets the agents sleep and wake by the rules of package room.
type priceRule struct {
	*switches
	agents              *headroomPolicy
	failoverAt, sleepAt float64 // when they are next asked, s
}

func (p *priceRule) chooseWakes() []int {
	policy, now := p.agents.policy, p.run.now
	price := cmp.Or(policy.AwakePrice, planner.DefaultAwakePrice)
	switch {
	case now >= p.failoverAt:
		p.failoverAt = now + failoverEvery
	case slices.ContainsFunc(p.agents.hosts, func(x simulatedAgent) bool { return x.risk > price }):
		policy.WaivesFailover = true
	default:
		return nil
	}
	w := p.gatherCluster(policy).ChooseWake(p.listEmptyReports(booting), p.listEmptyReports(asleep))
	if w.Host == "" {
		return nil
	}
	p.failoverAt = now // one more may be needed
	return []int{indexOf(w.Host)}
}

func (p *priceRule) chooseSleepingHost() (int, []Move) {
	st, a, open := p.run.simulation, p.agents, p.listHosts(awake)
	if st.now < p.sleepAt || len(open) <= p.countNeeded() || slices.ContainsFunc(open, func(i int) bool { return p.findStay(i) > 0 }) {
		return -1, nil
	}
	plan := p.gatherCluster(a.policy).ChooseSleeper()
	if plan.Host == "" {
		p.sleepAt = st.now + sleepRetry
		return -1, nil
	}
	p.sleepAt = st.now + sleepEvery
	from := indexOf(plan.Host)
	source := p.describeHost(from)
	var migrations []Move
	for _, m := range plan.Drain.Moves {
		vm := &source.VMs[slices.IndexFunc(source.VMs, func(vm planner.VM) bool { return vm.ID == m.VM })]
		to := indexOf(m.To)
		need := room.NeedToReturn(vm, &planner.Host{ID: source.ID, VMs: []planner.VM{*vm}}, timeAt(st.now))
		need.Tentative = false
		a.hosts[to].host.Incoming = append(slices.Clone(a.hosts[to].host.Incoming), planner.Incoming{Need: need})
		a.stale[to], migrations = true, append(migrations, Move{VM: indexOf(m.VM), To: to})
	}
	return from, migrations
}

func (p *priceRule) confirmSleep(i int) bool {
	return p.gatherCluster(p.agents.policy).CheckSleep(p.agents.hosts[i].host.ID, true).Why == ""
}

func (p *priceRule) findStay(i int) time.Duration {
	var wakes []time.Time
	for _, t := range p.hosts[i].wokenAt {
		wakes = append(wakes, timeAt(t))
	}
	return room.StayAwake(wakes, timeAt(p.run.now))
}

// gatherCluster returns the hosts whose agents run.
func (p *priceRule) gatherCluster(policy planner.Policy) *room.Cluster {
	var reports []*room.Sheet
	now := timeAt(p.run.now)
	for _, i := range slices.Concat(p.listHosts(awake), p.listHosts(emptying)) {
		s := room.NewSheet(p.describeHost(i), nil, policy, now)
		s.Power = &room.Power{MaySleep: true, IsClaiming: p.hosts[i].state == emptying, StaysFor: p.findStay(i)}
		reports = append(reports, s)
	}
	return room.NewCluster(reports, 0, policy, now)
}

func (p *priceRule) listEmptyReports(state powerState) (out []*room.Sheet) {
	for _, i := range p.listHosts(state) {
		out = append(out, room.NewSheet(p.agents.hosts[i].host, nil, p.agents.policy, timeAt(p.run.now)).WhenEmpty())
	}
	return out
}

// describeHost returns a host with the VMs that are off too, as idle ones: they keep their memory, so they must move.
func (p *priceRule) describeHost(i int) planner.Host {
	st, h := p.run.simulation, p.agents.hosts[i].host
	h.VMs, h.Reserve.Memory = nil, 0
	for _, v := range st.hosts[i].vms {
		if st.hosts[i].isReceiving(v) {
			continue
		}
		vm := p.agents.vms[v]
		if st.isOff(v, st.now) {
			vm.CPU = predict.Forecast{Ready: true, Step: nearConfig(st.setup).Step, Steps: make([]predict.Quantiles, horizonSteps)}
			vm.Observed.CPU.Now, vm.Far.CPU = predict.Present{Known: true}, predict.Forecast{}
		}
		h.VMs = append(h.VMs, vm)
	}
	return h.WithAssumedDemand()
}
