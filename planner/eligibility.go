package planner

import (
	"slices"
	"time"
)

// ruleRefusals lists the hard rules that keep a candidate on this host.
func (r *Round) ruleRefusals(c *candidate) (out []Refusal) {
	for i, vm := range c.vms {
		refusals := r.vmRefusals(vm, c)
		if i > 0 && len(refusals) > 0 {
			refusals = []Refusal{refuse(RefuseAffinity, "must stay on one host with %s, which %s", vm.displayName(), refusals[0].Text)}
		}
		out = append(out, refusals...)
	}
	return out
}

func (r *Round) vmRefusals(vm *VM, c *candidate) []Refusal {
	out := vm.MigrationRefusals()
	if vm.AdviseOnly != "" && !c.cause().Restrictions().Mode { // else its mode turns the migration into advice
		out = append(out, refuse(RefuseUnmovable, "cannot be migrated: %s", vm.AdviseOnly))
	}
	if pin := vm.Policy.Pin; pin == PinHere || pin != "" && namesHost(pin, r.h.ID, r.h.Name) {
		out = append(out, refuse(RefusePinned, "is pinned to this host"))
	}
	if o, ok := r.State.answerFor(vm.ID); ok && !o.Approve && c.cause() != CauseDrain { // an operator's drain overrides a rejection
		out = append(out, refuse(RefuseRejected, "an operator rejected the migration until %s", o.Until.UTC().Format("2006-01-02 15:04:05 MST")))
	}
	out = append(out, r.h.Learned.restOf(vm.ID, "", r.now, r.p)...)
	out = append(out, r.h.Learned.cancellationOf(vm.ID)...)
	if vm.Method == MethodRestart {
		out = append(out, r.h.Learned.RestartRefusals(vm.ID, r.h.Drain.RequestedAt)...)
	}
	if b, ok := r.State.backoffFor(vm.ID, ""); ok {
		out = append(out, b.refusal(r.now))
	}
	if vm.Assumed != "" && !r.h.Draining && c.duty != CauseFollow {
		out = append(out, refuse(RefuseMissingData, "its demand is assumed: %s", vm.Assumed))
	}
	if r.h.Draining && !r.mayMove(c) { // a plan cannot wait for the operator's answer
		out = append(out, refuse(RefuseMode, "has the mode %s, so only an operator moves it", r.modeOf(c)))
	}
	if !c.cause().Restrictions().Cooldown {
		return out
	}
	if vm.Held != "" {
		out = append(out, refuse(RefuseBusy, "waits until this ends: %s", vm.Held))
	}
	if r.wishes.cooldown > 0 {
		if left := CooldownLeft(vm.History, r.now, *r.p); left > 0 {
			out = append(out, refuse(RefuseCooldown, "is in cool-down for another %s after %s in 24 h",
				roundDuration(left), plural(len(vm.History.recentMoves(r.now)), "migration")))
		}
	}
	return out
}

// MigrationRefusals lists the reasons why a VM cannot be migrated at all now.
func (vm *VM) MigrationRefusals() []Refusal {
	var out refusalList
	out.addIf(vm.Unmovable != "", RefuseUnmovable, "cannot be migrated: %s", vm.Unmovable)
	out.addIf(vm.LocalDisks != "" && !vm.MovesDisks, RefuseUnmovable, "cannot be migrated: %s", vm.LocalDisks)
	out.addIf(!vm.Guarded, RefuseNoGuard, "has no guard that keeps it from running on two hosts")
	out.addIf(vm.Busy != "", RefuseBusy, "waits until this ends: %s", vm.Busy)
	return out
}

// recentMoves returns the times of the migrations of the last 24 h, the latest first.
func (h MigrationHistory) recentMoves(now time.Time) []time.Time {
	moves := slices.Clone(h.Migrations)
	if !h.LastMoved.IsZero() && !slices.ContainsFunc(moves, func(t time.Time) bool { return !t.Before(h.LastMoved) }) {
		moves = append(moves, h.LastMoved)
	}
	moves = slices.DeleteFunc(moves, func(t time.Time) bool { return now.Sub(t) > 24*time.Hour })
	slices.SortFunc(moves, func(a, b time.Time) int { return b.Compare(a) })
	return moves
}

// maxDailyMoves is after how many moves within 24 h a cool-down lasts for the rest of that time.
const maxDailyMoves = 3

// CooldownLeft returns how long a VM must still stay: Policy.Cooldown after its last
// migration, doubled for each further one in 24 h. After maxDailyMoves, it stays until
// there are fewer in 24 h. A migration in the future, by the clock of another host, counts
// as now.
//
// It binds if an operator has set Policy.Cooldown, and for moves that make room.
func CooldownLeft(h MigrationHistory, now time.Time, p Policy) time.Duration {
	moves := h.recentMoves(now)
	if len(moves) == 0 {
		return 0
	}
	left := p.Cooldown<<min(len(moves)-1, maxDailyMoves) - max(0, now.Sub(moves[0]))
	if len(moves) >= maxDailyMoves {
		left = max(left, 24*time.Hour-max(0, now.Sub(moves[maxDailyMoves-1])))
	}
	return max(0, left)
}
