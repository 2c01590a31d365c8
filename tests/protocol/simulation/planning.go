package simulation

import (
	"iter"
	"maps"
	"slices"
	"time"

	"headroom/agent/simulated"
	"headroom/internal/blocker"
	"headroom/planner"
	"headroom/planner/negotiate"
	"headroom/planner/simulate"
)

const (
	roundEvery = 10 * time.Second
	needLife   = time.Minute
	maxNeeds   = 256
)

// digest is a host's gossiped summary.
type digest struct {
	at       time.Duration
	order    int
	free     map[string]int
	pressure float64
	incoming int
}

// viewHost returns the host as its own agent sees it.
func (w *world) viewHost(h *host) planner.Host {
	out := planner.Host{ID: planner.HostID(h.id), Name: string(h.id), Capacity: h.capacity, Complete: true, View: planner.ClusterView{Stable: true}}
	for _, v := range slices.Sorted(maps.Keys(h.domains)) {
		if d := h.domains[v]; d.process != simulated.QEMURunning {
			continue
		}
		p, m := w.vms[v].plan, h.meta[v]
		p.History = planner.MigrationHistory{Attempt: planner.Attempt(m.attempt),
			LastMoved: m.movedAt, LastFrom: planner.HostID(m.previousHost), Migrations: m.recent}
		if m.lease != "" && m.to == h.id && w.cfg.Mutant != MutantStampedOnce {
			p.AddBlocker(blocker.New(blocker.Job, "the note of its move"))
		}
		out.VMs = append(out.VMs, p)
	}
	for v, s := range h.agent.sources {
		if s.Busy() {
			out.Outgoing = append(out.Outgoing, planner.VMID(w.vms[v].id))
		}
	}
	slices.Sort(out.Outgoing)
	return out
}

// withLeases adds the leases, as the agent does.
func (w *world) withLeases(h *host, out planner.Host, leases []negotiate.Lease) planner.Host {
	for _, l := range leases {
		need, ok := h.agent.needs[probeKey{w.vmOf[l.VM], w.hostOf[l.Source]}]
		if !ok {
			f := flatForecast(l.Need.Cores)
			need = planner.Need{VM: l.VM, From: l.Source, Memory: planner.MiB(l.Need.MemoryMiB),
				CPU: planner.Demand{Step: f.Step, Steps: f.Steps, Peak: f.Peak}}
		}
		if l.State == negotiate.DestLeased {
			out.Leases = append(out.Leases, planner.Lease{ID: l.Lease, Attempt: l.Attempt, Need: need})
		} else {
			out.Incoming = append(out.Incoming, planner.Incoming{Lease: l.Lease, Attempt: l.Attempt, Need: need})
		}
	}
	return out
}

// updatePlanner shows a host with some leases to its planner, and returns that.
func (w *world) updatePlanner(h *host, leases []negotiate.Lease) *simulate.Planner {
	*h.agent.view = w.withLeases(h, w.viewHost(h), leases)
	return h.agent.planner
}

// listReachableHosts returns the hosts whose agents would answer one.
func (w *world) listReachableHosts(from *host) (hosts []planner.Host) {
	for _, h := range w.hosts {
		if h.agent.alive && !w.parted(from.n, h.n) {
			hosts = append(hosts, w.withLeases(h, w.viewHost(h), h.agent.dest.Leases()))
		}
	}
	return hosts
}

// noteRefusals tells the planner of a migration that has got no lease.
func (w *world) noteRefusals(h *host, done negotiate.Done) {
	if done.Outcome != negotiate.OutcomeRefused {
		return
	}
	var refused []planner.RefusedDestination
	for _, r := range done.Refused {
		refused = append(refused, planner.RefusedDestination{Host: r.Host, RetryAfter: time.Duration(r.Refusal.RetryAfterMS) * time.Millisecond})
	}
	h.agent.planner.NoteRefused(w.wallClock(h), done.VM, refused)
}

// checkAdmission decides on a Reserve as the agent does: the VM must have been probed within
// the last minute, and still fit beside the present leases.
func (w *world) checkAdmission(h *host, r negotiate.Received) *negotiate.Refusal {
	v, from := w.vmOf[r.Message.VM], w.hostOf[r.From]
	if h.agent.sources[v].Busy() {
		return &negotiate.Refusal{Kind: negotiate.RefusedBusy}
	}
	need, ok := h.agent.needs[probeKey{v, from}]
	if !ok {
		return &negotiate.Refusal{Kind: negotiate.RefusedIncomplete}
	}
	leases := slices.DeleteFunc(h.agent.dest.Leases(), func(l negotiate.Lease) bool { return l.VM == r.Message.VM })
	if refusals := w.updatePlanner(h, leases).AnswerReserve(w.wallClock(h), need); len(refusals) > 0 {
		return &negotiate.Refusal{Kind: negotiate.RefusedNoRoom, Text: refusals[0].Text}
	}
	return nil
}

// publishDigest publishes a host's free slots.
func (w *world) publishDigest(h *host) {
	if !h.agent.alive {
		return
	}
	host := w.withLeases(h, w.viewHost(h), h.agent.dest.Leases())
	d := digest{at: w.now, order: h.order, free: map[string]int{}, incoming: len(host.Leases) + len(host.Incoming)}
	h.order++
	for _, s := range planner.Slots(host, w.policy.SlotClasses, w.policy.SlotProbability, w.wallClock(h)) {
		d.free[s.Class] = s.Free
	}
	if w.drawChance(w.rates.forged) { // by somebody who has the gossip key
		for c := range d.free {
			d.free[c] = 255
		}
		d.at -= w.drawDuration(0, 10*time.Minute)
	}
	if h.digests = append(h.digests, d); len(h.digests) > 4 {
		h.digests = h.digests[1:]
	}
}

// listPeers returns the other hosts as gossip shows them to h. Each digest takes up to a
// second to each receiver, and one in fifty up to a minute.
func (w *world) listPeers(h *host) []planner.Peer {
	out := make([]planner.Peer, 0, len(w.hosts))
	for _, o := range w.hosts {
		if o == h {
			continue
		}
		p := planner.Peer{ID: planner.HostID(o.id), Name: string(o.id), Alive: o.up && !w.parted(o.n, h.n)}
		for i := len(o.digests) - 1; i >= 0; i-- {
			d := &o.digests[i]
			way := uint64(d.order)*0x9e3779b97f4a7c15 ^ uint64(h.n)*0xbf58476d1ce4e5b9 ^ uint64(o.n)*0x94d049bb133111eb
			way ^= way >> 29
			late := time.Duration(way%1000) * time.Millisecond
			if way%50 == 0 {
				late = time.Duration(way%60) * time.Second
			}
			if age := w.now - d.at; age >= late {
				p.Free, p.Pressure, p.Incoming, p.DigestAge = d.free, d.pressure, d.incoming, age
				break
			}
		}
		out = append(out, p)
	}
	return out
}

// overloadHost makes the host of a VM hot that has moved before, so that its planner would
// like to move it again.
func (w *world) overloadHost() {
	v := w.rng.IntN(len(w.vms))
	for range 50 {
		if len(w.vms[v].migrations) > 0 {
			break
		}
		v = w.rng.IntN(len(w.vms))
	}
	h := w.hosts[w.vms[v].home]
	n := 0
	for _, d := range h.domains {
		if d.process == simulated.QEMURunning {
			n++
		}
	}
	for _, v := range slices.Sorted(maps.Keys(h.domains)) {
		level := 9.2 / float64(max(1, n)) * (0.95 + 0.1*w.rng.Float64())
		w.vms[v].plan.CPU, w.vms[v].plan.NowCPU = flatForecast(level), planner.Cores(level)
	}
}

// planRound is one planning round of a host. Hosts with little demand do not plan.
func (w *world) planRound(h *host) {
	if !h.agent.alive || h.agent.probing || w.settling {
		return
	}
	demand := 0.0
	for _, v := range slices.Sorted(maps.Keys(h.domains)) { // in order, as sums of floats depend on it
		if h.domains[v].process == simulated.QEMURunning {
			demand += float64(w.vms[v].plan.NowCPU)
		}
	}
	if demand >= 0.8*float64(h.capacity.CPU) {
		w.runRound(h)
	}
}

// runRound runs the planner as a coroutine, because it waits for its delay and its probes in virtual time.
func (w *world) runRound(h *host) {
	var resume func() (struct{}, bool)
	life := h.agent.starts
	wake := func() {
		if h.agent.starts == life && h.agent.alive {
			resume()
		}
	}
	round := func(yield func(struct{}) bool) {
		isLive := true
		sleep := func(delay time.Duration) {
			w.schedule(delay, wake)
			isLive = yield(struct{}{})
		}
		probe := func(need planner.Need, hosts []planner.HostID) (offers []planner.Offer) {
			if !isLive {
				return nil
			}
			w.probeHosts(h, w.vmOf[need.VM], need, hosts, func(answers []planner.Offer) {
				offers = answers
				wake()
			})
			isLive = yield(struct{}{})
			return offers
		}
		c := w.updatePlanner(h, h.agent.dest.Leases()).Plan(simulate.Surroundings{
			Now: func() time.Time { return w.wallClock(h) }, Peers: w.listPeers(h), Random: w.rng, Sleep: sleep, Probe: probe})
		h.agent.probing = false
		if isLive && simulate.StartsMigration(&c) {
			w.startAttempt(h, w.vmOf[c.Decision.VM], c.Destinations, &c.Decision)
		}
	}
	if stop := w.searches[h]; stop != nil { // it still waits if its agent has died
		stop()
	}
	h.agent.probing = true
	resume, w.searches[h] = iter.Pull(round)
	resume()
}

// endSearches ends the coroutines that still wait at the end of a run.
func (w *world) endSearches() {
	for _, stop := range w.searches {
		stop()
	}
}

// probeHosts asks hosts for offers, and calls then when all have answered or after a
// time-out.
func (w *world) probeHosts(h *host, v int, need planner.Need, to []planner.HostID, then func([]planner.Offer)) {
	life := h.agent.starts
	offers := make([]planner.Offer, len(to))
	answers, over := 0, false
	finish := func() {
		if !over && h.agent.starts == life && h.agent.alive {
			then(offers)
		}
		over = true
	}
	for i, id := range to {
		offers[i] = planner.Offer{Host: id, Refusals: []planner.Refusal{{Kind: planner.RefuseUnreachable, Text: "no answer"}}}
		n, seen := w.hostOf[id], false
		w.carryMessage(h.n, n, func() {
			o, ok := w.answerProbe(w.hosts[n], v, h.n, need)
			if !ok {
				return
			}
			w.carryMessage(n, h.n, func() {
				if seen || over {
					return
				}
				seen, offers[i] = true, o
				if answers++; answers == len(to) {
					finish()
				}
			})
		})
	}
	w.schedule(rpcTimeout, finish)
}

// answerProbe answers a probe.
func (w *world) answerProbe(h *host, v, from int, need planner.Need) (planner.Offer, bool) {
	if !h.agent.alive {
		return planner.Offer{}, false
	}
	key := probeKey{v, from}
	if _, known := h.agent.needs[key]; known || len(h.agent.needs) < maxNeeds {
		h.agent.needs[key] = need
		life := h.agent.starts
		w.schedule(needLife, func() {
			if e, held := h.agent.dest.Entry(w.vms[v].id); h.agent.starts == life && (!held || !holdsSlot(e.Record.State)) {
				delete(h.agent.needs, key)
			}
		})
	}
	return w.updatePlanner(h, h.agent.dest.Leases()).AnswerProbe(w.wallClock(h), need), true
}

func holdsSlot(s negotiate.DestState) bool {
	switch s {
	case negotiate.DestLeased, negotiate.DestIncoming, negotiate.DestCommitted, negotiate.DestAborting:
		return true
	}
	return false
}

// startAttempt begins a migration, as mover.Manager does. Without a decision of the
// planner it is an operator's order.
func (w *world) startAttempt(h *host, v int, order []planner.HostID, planned *planner.Decision) {
	id, d := w.vms[v].id, h.domains[v]
	mine := w.mayMove(h, id)
	if !h.agent.alive || h.agent.sources[v].Busy() || !mine || d == nil || d.process != simulated.QEMURunning {
		return
	}
	s := negotiate.Start{VM: id, CopyLimit: 2 * time.Minute,
		LastAttempt: max(h.meta[v].attempt, h.agent.dest.LastAttempt(id)),
		Need:        negotiate.Need{MemoryMiB: float64(w.vms[v].plan.Memory), Cores: w.vms[v].plan.CPU.Peak[2]}}
	for _, to := range order {
		s.Candidates = append(s.Candidates, negotiate.Candidate{Host: to, Guard: w.vms[v].guard})
	}
	if planned == nil {
		s.Operator = "operator"
	} else {
		w.checkPlanned(h, v, order)
	}
	w.stats.Asked++
	w.submit(h, input{vm: v, src: s})
}
