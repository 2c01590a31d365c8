package planner

import "slices"

// An operator needs time to act on advice, or to approve a migration. So a host repeats its last advice for as long
// as that is allowed and worth its cost, even if another VM or destination is slightly better at the moment.

// betterAdvice is how many times the net gain of standing advice against contention it takes to replace it.
const betterAdvice = 4

// balanceAdviceBackoffs times Policy.RefusalBackoff is how often advice for load balancing is checked again.
const balanceAdviceBackoffs = 5

// noteAdvice keeps the advice of a decision. One that proposes nothing changes nothing, so the same advice
// returns after an interruption.
func (s *State) noteAdvice(d *Decision) {
	if d.Action == ActionAdvise || d.Action == ActionApprove {
		s.AdvisedVM, s.AdvisedHost = d.VM, d.To
	}
}

// dropObsoleteAdvice forgets the advice about a VM that has left.
func (r *Round) dropObsoleteAdvice() {
	if vm := r.State.AdvisedVM; vm != "" && r.h.indexOfVM(vm) < 0 {
		r.State.AdvisedVM, r.State.AdvisedHost = "", ""
	}
}

// ReplaceAdvice returns the conclusion of this round with a step of the cluster's plan in place of its own advice.
// step is a decision of Attended.Review; nil: the plan has none that this host could start now.
func (r *Round) ReplaceAdvice(own Conclusion, step *Decision) Conclusion {
	d := r.stay
	if step == nil {
		d.Reason = "the cluster's plan gives the free capacity to the VMs of other hosts first; see `headroom plan`"
	} else {
		d = *step
		d.ID, d.At = own.Decision.ID, own.Decision.At
		d.setAction(ActionAdvise, "advice only: %s", d.Reason)
	}
	d.DecidingFactor = findDecidingFactor(&d, r.p)
	lasts := r.p.RefusalBackoff
	if own.Decision.Cause == CauseBalance {
		lasts *= balanceAdviceBackoffs
	}
	return Conclusion{Decision: d, lessons: &lessons{rest: r.newRest(&d, lasts)}}
}

func (r *Round) isAdvised(c *candidate) bool {
	return c.VM == r.State.AdvisedVM && r.modeOf(c) != ModeAuto && !r.h.Draining
}

// preferStandingAdvice puts the standing advice first among the sorted options, if it is still valid.
func (s *search) preferStandingAdvice() {
	i := slices.IndexFunc(s.options, func(o option) bool {
		return o.Allowed() && o.To == s.State.AdvisedHost && s.isAdvised(o.c)
	})
	if i <= 0 {
		return
	}
	standing, best := s.options[i], &s.options[0]
	isLessUrgent := s.comparePriority(best.c, standing.c) < 0 || best.cause() != standing.cause()
	isOutdone := best.cause() != CauseBalance && best.Net > betterAdvice*max(standing.Net, s.p.Price())
	if !isLessUrgent && !isOutdone {
		copy(s.options[1:], s.options[:i])
		standing.isStandingAdvice = true
		s.options[0] = standing
	}
}
