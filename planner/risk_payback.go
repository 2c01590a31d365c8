package planner

import (
	"fmt"
	"slices"
	"time"

	"headroom/planner/internal/risk"
)

// Where copies are slow and load recurs, a placement that suits the whole week beats migrations that follow each peak:
// those end late, and spoil the placement for the next peak. So such a host is patient. It weighs a migration over a
// payback period, and sits out the short peaks that its history knows. Any other overload suspends the payback, and the
// host then decides as if it had none.

const (
	// The payback is paybackFactor times what the lookahead has beyond promptCopy.
	paybackFactor = 100
	// It grows from none to all while the recurrence rises from leastRecurrence to fullRecurrence.
	leastRecurrence = 0.2
	fullRecurrence  = 0.4
	// A known peak is sat out if it should end within peakLookaheads times the lookahead.
	peakLookaheads = 4
	// An unexplained overload suspends the payback after confirmTime. It is over once it has paused for as long.
	confirmTime = 2 * time.Minute
	// calmLoad is the share of its cores up to which a destination takes a VM from a patient host.
	calmLoad = 0.9
)

func (h *Host) hasSlowCopies() bool { return h.Lookahead > promptCopy }

// findPayback returns the payback period for the demand of the host's VMs. Without recurrence there is none, because
// a peak that came once says little about the next days.
func (h *Host) findPayback(demand *risk.Demand) time.Duration {
	if !h.hasSlowCopies() {
		return 0
	}
	full := min(risk.MaxPayback, paybackFactor*(min(maxLookahead, h.Lookahead)-promptCopy))
	share := min(1, max(0, demand.Recurrence()-leastRecurrence)/(fullRecurrence-leastRecurrence))
	return secondsToDuration(finiteOrZero(share) * full.Seconds()).Round(time.Minute)
}

// setPayback weighs the host over a payback period, or over none.
func (s *source) setPayback(payback time.Duration) {
	s.host.Payback, s.host.IsPatient = payback, payback > 0
	s.total = s.host.Risk()
	s.measured = nil
}

// loadClass says how a host with a payback period treats its present load.
type loadClass int

const (
	loadFits        loadClass = iota // also that of every host without a payback period
	loadKnownPeak                    // it is sat out
	loadUnexplained                  // it suspends the payback if it lasts
	loadUrgent                       // it suspends the payback at once
)

// classifyLoad also sets peakEndsAt.
func (s *source) classifyLoad() loadClass {
	switch {
	case !s.host.IsPatient:
		return loadFits
	case s.hasUrgentNeed():
		return loadUrgent
	case s.host.SoonLoad(risk.CPU, &risk.Demand{}) <= 1:
		return loadFits
	}
	if remaining, isKnown := s.host.FindKnownPeak(); isKnown && remaining <= peakLookaheads*s.h.Lookahead {
		s.peakEndsAt = s.now.Truncate(risk.HistoryStep).Add(remaining)
		return loadKnownPeak
	}
	if s.host.IsAtRecordLoad() {
		return loadUrgent
	}
	return loadUnexplained
}

// hasUrgentNeed reports whether something is at stake that the history of the CPU cannot weigh: another resource, a
// reservation, or an overloaded peer that asks for capacity.
func (s *source) hasUrgentNeed() bool {
	isShort := func(r risk.Resource) bool { return s.host.SoonLoad(r, &risk.Demand{}) > 1 }
	isShortOfReserved := s.expectsShortage && s.findMeasuredHost() != &s.host
	return s.excess > 0 || len(s.h.UnmetNeeds) > 0 || isShortOfReserved ||
		slices.ContainsFunc([]risk.Resource{risk.Memory, risk.Disk, risk.Network}, isShort)
}

// watchOverload suspends the payback while an overload lasts that the history does not explain.
func (r *Round) watchOverload() {
	state := &r.State
	if pause := r.now.Sub(state.UnexplainedAt); pause > confirmTime || pause < 0 {
		state.UnexplainedSince, state.UnexplainedAt = time.Time{}, time.Time{}
	}
	load := r.classifyLoad()
	if load != loadUnexplained && load != loadUrgent {
		return
	}
	state.UnexplainedAt = r.now
	if state.UnexplainedSince.IsZero() {
		state.UnexplainedSince = r.now
	}
	r.confirmsOverload = load == loadUnexplained && r.now.Sub(state.UnexplainedSince) < confirmTime
	if !r.confirmsOverload {
		r.setPayback(0)
	}
}

// refuseBusyDestination keeps a patient host from filling another one. A better placement for the week can wait.
func (s *source) refuseBusyDestination(c *candidate, dst *destination) []Refusal {
	load := dst.host.SoonLoad(risk.CPU, &c.arriving)
	if !s.host.IsPatient || load <= calmLoad {
		return nil
	}
	return []Refusal{refuse(RefuseCPU, "would have a load of %.0f %% now; "+
		"a migration that only improves the placement for the week waits until that is at most %.0f %%", 100*load, 100*calmLoad)}
}

// describePatience says why an overloaded host starts no migration yet; empty: its payback period is not the reason.
func (r *Round) describePatience() string {
	const clock = "15:04:05 MST"
	switch {
	case !r.peakEndsAt.IsZero():
		return fmt.Sprintf("this host sits out a peak that it also had at this time on earlier days, and that should end at about %s; "+
			"copies are slow here, and no migration was found that pays back over the week", r.peakEndsAt.UTC().Format("15:04 MST"))
	case r.confirmsOverload:
		return fmt.Sprintf("copies are slow here, so this host acts on an overload that its history does not explain only if it lasts until %s",
			r.State.UnexplainedSince.Add(confirmTime).UTC().Format(clock))
	}
	return ""
}
