package records

import (
	"slices"
	"strings"
	"time"

	"headroom/planner"
)

// maxPendingOutcomes bounds the decisions whose outcome is not known yet. Decisions to
// stay take at most half of it.
const maxPendingOutcomes = 64

// Outcomes measures what happened after decisions: whether the host could serve as much
// demand as predicted. One goroutine owns it.
type Outcomes struct {
	Decisions *Decisions

	pending []pendingOutcome // oldest first
}

// pendingOutcome is a decision whose horizon has not passed yet.
type pendingOutcome struct {
	decision planner.Decision
	at, last time.Time // of the decision, and of the last round
	// unserved is the demand that the host could not serve until the decision, in
	// core-seconds.
	unserved float64
	measured planner.Measurement // so far, but for Unserved
}

// Expect notes that the outcome of a migration is to be measured. What would have
// happened without it can no longer be measured, so older decisions to stay are
// dropped. unserved is the demand that this host could not serve until now, in
// core-seconds.
func (o *Outcomes) Expect(d planner.Decision, now time.Time, unserved float64) {
	o.pending = slices.DeleteFunc(o.pending, func(p pendingOutcome) bool { return p.decision.Action != planner.ActionMove })
	o.add(d, now, unserved)
}

// ExpectStay notes that the outcome of a decision that started no migration is to be
// measured, if it can be.
func (o *Outcomes) ExpectStay(d planner.Decision, now time.Time, unserved float64) {
	if d.Action == planner.ActionMove || !IsMeasurable(&d) || len(o.pending) >= maxPendingOutcomes/2 {
		return
	}
	d.To = "" // a migration that was only advised did not happen
	o.add(d, now, unserved)
}

func (o *Outcomes) add(d planner.Decision, now time.Time, unserved float64) {
	o.pending = append(o.pending, pendingOutcome{decision: d, at: now, last: now, unserved: unserved})
	if len(o.pending) > maxPendingOutcomes {
		o.pending = o.pending[1:]
	}
}

// Record takes the state of the host in a planning round, and records the outcomes of the
// decisions whose horizon has passed. What happens at a destination is not known here, so
// an outcome is that of the source alone.
func (o *Outcomes) Record(now time.Time, unserved float64, vms []planner.VM) {
	var waiting []pendingOutcome
	for _, p := range o.pending {
		p.addRound(now, vms)
		awaitsOther := p.decision.Cause == planner.CauseMakeRoom && !p.measured.IsRoomUsed
		if !p.decision.IsOutcomeDue(now.Sub(p.at), p.measured.HasLeft && !awaitsOther) {
			waiting = append(waiting, p)
			continue
		}
		p.measured.Measured, p.measured.Unserved = true, planner.CoreSeconds(unserved-p.unserved)
		o.Decisions.SetOutcome(planner.EvaluateOutcome(p.decision, p.measured))
	}
	o.pending = waiting
}

// addRound adds what the VMs needed since the last round, and what the host could not have served
// if the VM had stayed. That leaves out VMs that have moved in since: they have taken its room.
func (p *pendingOutcome) addRound(now time.Time, vms []planner.VM) {
	m := &p.measured
	var staying, arrived planner.Cores
	m.Memory, m.Cores, m.NonCPULoss, m.IsHere = 0, 0, 0, false
	for i := range vms {
		m.NonCPULoss = max(m.NonCPULoss, vms[i].NonCPULoss)
		switch {
		case vms[i].ID == p.decision.VM:
			m.IsHere = true
		case vms[i].History.LastMoved.After(p.at):
			arrived += vms[i].NowCPU
		default:
			staying += vms[i].NowCPU
		}
		if need := p.decision.Need; need != nil && need.MakesRoomFor == vms[i].ID {
			m.IsRoomUsed = true
		}
		if m.Cores += vms[i].NowCPU; vms[i].HugePageKiB == 0 {
			m.Memory += vms[i].Memory
		}
	}
	m.HasLeft = m.HasLeft || !m.IsHere
	after := now.Sub(p.at)
	sinceLast := func(c planner.Cores) planner.CoreSeconds {
		return planner.CoreSeconds(float64(c) * now.Sub(p.last).Seconds())
	}
	m.WithoutMove += sinceLast(p.decision.UnservedIfStayed(after, staying))
	m.Demand += sinceLast(staying + arrived)
	m.MovedDemand += sinceLast(p.decision.DemandOfVM(after))
	p.last = now
}

// NotStarted precedes the reason why a migration did not start, in the reason of its
// decision.
const NotStarted = "; the migration did not start: "

// IsMeasurable reports whether what happens after a decision tells if it was right.
func IsMeasurable(d *planner.Decision) bool {
	switch d.Action {
	case planner.ActionMove:
		// A migration that did not start has ActionStuck. Only records without a Cause may say so in the text instead.
		return d.To != "" && (d.Cause != "" || !strings.Contains(d.Reason, NotStarted))
	case planner.ActionFrozen, planner.ActionPlan: // a planned move has an outcome once it was made
		return false
	}
	return d.Inputs.Forecast.Ready && d.Inputs.VMs > 0 && d.Inputs.Outgoing == 0 && !d.SitsOutPeak() // that contention is accepted, not missed
}
