package main

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"headroom/agent/config"
	"headroom/agent/vms"
	"headroom/planner"
	"headroom/predict"
)

// agents is the policy of headroom: the planner and the forecasts of the agent, with the
// settings that ship. Each host has an agent of its own, which knows of the others what
// they gossip and answer.
type agents struct {
	config config.Config
	rules  planner.Policy
	hosts  []*agent
	peers  []planner.Peer
	models []*models
	// withoutForecasts shows what they are worth.
	withoutForecasts bool
}

// agent is the agent of one host.
type agent struct {
	host    planner.Host // as in its last round
	state   planner.State
	rng     *rand.Rand
	probes  map[planner.VMID]planner.Need
	started map[planner.VMID]planner.Decision
	// timer measures how long the planner takes in each round; nil: it is not measured.
	timer func() time.Duration
	took  []time.Duration
}

// models are the forecasts of one VM. They travel with it.
type models struct {
	known   planner.VM
	near    *predict.Forecaster
	surges  *predict.SurgeTracker
	sent    []byte // state of near when the copy began
	far     *predict.Forecaster
	sum     float64 // of the demand since the last value of far
	settled int64   // when the VM has caught up after a move
}

// settleTime is how long the agent ignores the demand of a VM that has arrived, in s.
const settleTime = 3

// newAgents returns the agents of a scenario's hosts. They know the nights before.
func newAgents(s scenario) (*agents, error) {
	if err := learnPast(s.vms, s.begin-warmUp); err != nil {
		return nil, err
	}
	a := &agents{config: config.Default(), rules: planner.DefaultPolicy()}
	a.rules.Mode, a.rules.Bandwidth = planner.ModeAuto, planner.BytesPerSecond(0.9*s.link*1e9/8) // as the agent takes it from its port
	for i := range s.hosts {
		id := strconv.Itoa(i)
		a.hosts = append(a.hosts, &agent{rng: rand.New(rand.NewPCG(s.seed, uint64(i))), started: map[planner.VMID]planner.Decision{},
			probes: map[planner.VMID]planner.Need{}, host: planner.Host{
				ID: planner.HostID(id), Name: "host" + id, Complete: true, View: planner.ClusterView{Stable: true},
				Capacity: planner.Capacity{CPU: planner.Cores(s.cores), Memory: hostMemory * 1024},
				Reserve:  planner.Capacity{CPU: planner.Cores(a.config.Planner.ReserveCores), Memory: planner.MiB(a.config.Planner.ReserveMemoryMiB)},
			}})
		a.peers = append(a.peers, planner.Peer{ID: planner.HostID(id)})
	}
	for i, spec := range s.vms {
		near, err := vms.NewModel(a.config.Sampling, a.config.Forecast)
		if err != nil {
			return nil, err
		}
		m := &models{near: near, surges: predict.NewSurgeTracker(time.Second, nil), known: planner.VM{ID: planner.VMID(strconv.Itoa(i)), Name: fmt.Sprintf("vm%d", i), VCPUs: spec.vcpus,
			Memory: planner.MiB(1024 * spec.memory), Measured: true, Guarded: true}}
		if m.far, err = spec.past.restoreForecaster(); err != nil {
			return nil, err
		}
		m.known.Far.CPU, m.known.Observed.CPU = m.far.Forecast(), readWeek(spec.demand, s.begin-warmUp)
		a.models = append(a.models, m)
	}
	return a, nil
}

func timeOf(at int64) time.Time { return time.Unix(at, 0).UTC() }

// observe passes the demand on to the forecasts. While a VM is copied or catches up, its
// near one learns nothing.
func (a *agents) observe(c *cluster, v *vm) {
	m := a.models[v.index]
	x := v.needs
	if v.moving || c.now < m.settled {
		x = math.NaN()
	}
	m.near.Observe(x)
	m.surges.Observe(x)
	m.known.NowCPU = planner.Cores(v.needs)
	m.known.DirtyRate, m.known.HasDirtyRate = planner.BytesPerSecond(v.dirty), true
	m.sum += v.needs
	if (c.now+1)%farInterval == 0 {
		m.far.Observe(m.sum / float64(farInterval))
		seen := &m.known.Observed.CPU
		seen.Past, seen.PastUntil, m.sum = append(seen.Past, float32(m.sum/float64(farInterval))), timeOf(c.now+1), 0
		m.known.Far.CPU = m.far.Forecast()
	}
}

// plan lets each agent plan once in a round, at a second of its own.
func (a *agents) plan(c *cluster) {
	round := int64(a.config.Planner.Round.Seconds())
	for i := range a.hosts {
		if (c.now+int64(i)*3)%round == 0 {
			a.planRound(c, i)
		}
	}
}

// planRound updates what host i knows and gossips, decides, and starts the move.
func (a *agents) planRound(c *cluster, i int) {
	x, at := a.hosts[i], timeOf(c.now)
	x.host.VMs = nil
	for _, v := range c.vms {
		if v.on == i {
			x.host.VMs = append(x.host.VMs, a.models[v.index].forecastVM(a.withoutForecasts))
		}
	}
	a.peers[i] = planner.HostDigest(x.host, a.rules, at)
	if d := x.decide(at, a); d.Action == planner.ActionMove {
		x.started[d.VM] = d
		c.startMove(c.vms[indexOf(d.VM)], indexOf(d.To), d.Reason)
	}
}

// forecastVM returns the VM as its agent knows it now. Without forecasts, the present goes on.
func (m *models) forecastVM(withoutForecasts bool) planner.VM {
	vm := m.known
	vm.CPU, vm.Observed.CPU.Now = m.near.Forecast(), m.surges.Present()
	if now := vm.Observed.CPU.Now; withoutForecasts {
		if vm.Far = (planner.FarForecasts{}); now.Known {
			vm.CPU.Peak = planner.ConstantDemand(now.Demand).Peak
			vm.CPU.Steps = slices.Repeat([]predict.Quantiles{vm.CPU.Peak}, len(vm.CPU.Steps))
		}
	}
	return vm
}

// decide plays the planner's round.
func (x *agent) decide(at time.Time, a *agents) planner.Decision {
	if x.timer != nil {
		began := x.timer()
		defer func() { x.took = append(x.took, x.timer()-began) }()
	}
	round := planner.BeginRound(at, x.host, a.peers, x.state, a.rules, x.rng)
	c := round.Finish(func(need planner.Need, hosts []planner.HostID) (offers []planner.Offer) {
		x.probes[need.VM] = need
		for _, id := range hosts {
			offers = append(offers, planner.MakeOffer(at, a.hosts[indexOf(id)].host, need, a.rules))
		}
		return offers
	})
	x.state = round.State.NoteConclusion(at, c, a.rules)
	return c.Decision
}

// indexOf returns the number of a host or VM by its ID.
func indexOf[ID ~string](id ID) int {
	i, err := strconv.Atoi(string(id))
	if err != nil {
		panic(err) // newAgents makes all IDs from numbers
	}
	return i
}

// moveStarted tells both agents, and sends the model of the VM.
func (a *agents) moveStarted(_ *cluster, m *move) {
	src, dst, vm := a.hosts[m.home], a.hosts[m.to], a.models[m.vm]
	src.state = src.state.NoteStarted()
	src.host.Outgoing = append(slices.Clone(src.host.Outgoing), vm.known.ID)
	dst.host.Incoming = append(slices.Clone(dst.host.Incoming), planner.Incoming{Need: src.probes[vm.known.ID]})
	vm.sent, _ = vm.near.MarshalBinary()
}

// moveEnded updates what both agents and the VM know of its migrations.
func (a *agents) moveEnded(c *cluster, m *move) {
	src, dst, vm, at := a.hosts[m.home], a.hosts[m.to], a.models[m.vm], timeOf(c.now)
	id := vm.known.ID
	src.host.Outgoing = slices.DeleteFunc(slices.Clone(src.host.Outgoing), func(v planner.VMID) bool { return v == id })
	dst.host.Incoming = slices.DeleteFunc(slices.Clone(dst.host.Incoming), func(in planner.Incoming) bool { return in.Need.VM == id })
	predicted := src.started[id].Evaluation.Cost
	src.host.Learned = src.host.Learned.Note(planner.MigrationResult{At: at, VM: id, To: dst.host.ID, OK: true, Bytes: uint64(m.bytes),
		CopyTime: time.Duration(m.end-m.began) * time.Second, Blackout: m.blackout,
		PredictedCopyTime: predicted.CopyTime, PredictedBlackout: predicted.Blackout})
	delete(src.started, id)
	h := &vm.known.History
	h.Migrations = append(slices.DeleteFunc(slices.Clone(h.Migrations), func(t time.Time) bool { return at.Sub(t) > 24*time.Hour }), at)
	h.LastMoved, h.LastFrom = at, src.host.ID
	vm.settled = c.now + settleTime
	if near, err := vms.NewModel(a.config.Sampling, a.config.Forecast); err == nil && near.UnmarshalBinary(vm.sent) == nil {
		vm.near = near
	}
}
