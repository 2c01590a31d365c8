package planner

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"
)

// costFloor keeps the net gain per cost finite.
const costFloor = 1e-3

// rankVMs evaluates every VM that is not migrating already, and sorts the best first.
func (r *planningRound) rankVMs() []rankedVM {
	var out []rankedVM
	for i := range r.h.VMs {
		vm := &r.h.VMs[i]
		if r.isMigrating(vm) {
			continue
		}
		e := r.src.evaluateLeaving(vm, "")
		e.applyGainRule(r.p, false)
		out = append(out, r.newRankedVM(vm, e, append(r.hardRefusals(vm), r.refusalsUnlessDrained(vm, &e)...)))
	}
	slices.SortFunc(out, func(a, b rankedVM) int { return r.compareVMs(&a, &b) })
	return out
}

// vmsToDrain returns the VMs of a host that is being drained: those that can leave
// first, and of these the largest, because small ones still find room later.
func (r *planningRound) vmsToDrain() []rankedVM {
	var out []rankedVM
	for i := range r.h.VMs {
		vm := &r.h.VMs[i]
		if r.isMigrating(vm) {
			continue
		}
		e := r.src.evaluateLeaving(vm, "")
		e.applyGainRule(r.p, true)
		out = append(out, r.newRankedVM(vm, e, r.hardRefusals(vm)))
	}
	slices.SortFunc(out, func(a, b rankedVM) int {
		return cmp.Or(
			cmp.Compare(boolToInt(len(a.Refusals) > 0), boolToInt(len(b.Refusals) > 0)),
			cmp.Compare(r.dominantShare(b.vm), r.dominantShare(a.vm)),
			cmp.Compare(a.VM, b.VM))
	})
	return out
}

// dominantShare is the VM's share of the host's cores or memory, whichever is larger.
func (r *planningRound) dominantShare(vm *VM) float64 {
	c := r.h.Capacity
	d, _ := vm.requiredCPU()
	return math.Max(safeRatio(p90(d.Peak), float64(c.CPU)), safeRatio(float64(vm.Memory), float64(c.Memory)))
}

func safeRatio(a, b float64) float64 {
	if !(b > 0) {
		return 0
	}
	return a / b
}

func (r *planningRound) isMigrating(vm *VM) bool {
	return slices.Contains(r.h.Outgoing, vm.ID) || r.h.isArriving(vm.ID)
}

func (r *planningRound) newRankedVM(vm *VM, e Evaluation, refusals []Refusal) rankedVM {
	refusals = append(refusals, e.Refusals...)
	e.Refusals = nil
	return rankedVM{vm: vm, deferred: r.st.countRefusingHosts(vm.ID) >= deferAfter, ConsideredVM: ConsideredVM{
		VM: vm.ID, Name: vm.Name, Forecast: summariseForecast(&vm.CPU), Evaluation: e, Refusals: refusals,
		Sufficient: float64(e.Residual) <= r.p.ResidualShare*float64(e.Source.Without),
		NetPerCost: float64(e.Net) / math.Max(costFloor, float64(e.Cost.Total)),
	}}
}

// mayMove says whether the agent may move the VM without asking.
func (r *planningRound) mayMove(vm *VM) bool {
	answer, _ := r.st.answerFor(vm.ID)
	mode := r.modeOf(vm)
	return mode == ModeAuto || mode == ModeApprove && answer.Approve
}

// modeRank is higher the less the agent has to ask.
func (r *planningRound) modeRank(vm *VM) int {
	switch {
	case r.mayMove(vm):
		return 2
	case r.modeOf(vm) == ModeApprove:
		return 1
	}
	return 0
}

// hardRefusals lists the reasons that keep a VM on its host even when it is drained.
func (r *planningRound) hardRefusals(vm *VM) []Refusal {
	out := vm.MigrationRefusals()
	if pin := vm.Policy.Pin; pin == PinHere || pin != "" && namesHost(pin, r.h.ID, r.h.Name) {
		out = append(out, refuse(RefusePinned, "is pinned to this host"))
	}
	if o, ok := r.st.answerFor(vm.ID); ok && !o.Approve {
		out = append(out, refuse(RefuseRejected, "an operator rejected the move until %s", o.Until.UTC().Format("2006-01-02 15:04:05 MST")))
	}
	if left, last, n := r.h.Learned.vmRestLeft(vm.ID, r.now, r.p); left > 0 {
		out = append(out, refuse(RefuseBackoff, "is tried again in %s, after %s: %s", roundDuration(left), plural(n, "failed migration"), cmp.Or(last.Why, "no reason given")))
	}
	if b, ok := r.st.backoffFor(vm.ID, ""); ok {
		out = append(out, refuse(RefuseBackoff, "is tried again in %s, because of this: %s", roundDuration(b.Until.Sub(r.now)), b.Why))
	}
	return out
}

// MigrationRefusals lists the reasons why a VM cannot be migrated at all now.
func (vm *VM) MigrationRefusals() []Refusal {
	var out []Refusal
	if vm.Unmovable != "" {
		out = append(out, refuse(RefuseUnmovable, "cannot be migrated: %s", vm.Unmovable))
	}
	if vm.LocalDisks != "" && !vm.MovesDisks {
		out = append(out, refuse(RefuseUnmovable, "cannot be migrated: %s", vm.LocalDisks))
	}
	if !vm.Guarded {
		out = append(out, refuse(RefuseNoGuard, "has no guard that keeps it from running on two hosts"))
	}
	if vm.Busy != "" {
		out = append(out, refuse(RefuseBusy, "waits until this ends: %s", vm.Busy))
	}
	return out
}

// refusalsUnlessDrained lists the reasons that a drain overrides.
func (r *planningRound) refusalsUnlessDrained(vm *VM, e *Evaluation) []Refusal {
	var out []Refusal
	if vm.Assumed != "" {
		out = append(out, refuse(RefuseMissingData, "its demand is assumed: %s", vm.Assumed))
	}
	if left := CooldownLeft(vm.History, r.now, *r.p); left > 0 && !r.isUrgent(vm, e) {
		out = append(out, refuse(RefuseCooldown, "cools down for another %s after %s in 24 h%s",
			roundDuration(left), plural(len(vm.History.recentMoves(r.now)), "migration"), r.urgentGainHint(vm)))
	}
	if near := r.h.affinityPartners(vm); len(near) > 0 {
		out = append(out, refuse(RefuseAffinity, "must stay on one host with %s", near[0]))
	}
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

// maxDailyMoves is how often a VM may have moved within 24 h for the planner to move it
// again, however much that gains. Operators and drains are free to.
const maxDailyMoves = 3

// CooldownLeft returns how long a VM must still stay: Policy.Cooldown after its last
// migration, doubled for each further one in 24 h. After maxDailyMoves, it stays until
// there are fewer in 24 h. A migration in the future, by the clock of another host, counts
// as now.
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

// returnBanLeft is how long the VM may not return to a host; 0 if it is urgent.
func (r *planningRound) returnBanLeft(vm *VM, to HostID) time.Duration {
	left := r.regularReturnBan(vm, to)
	if left > 0 && r.src != nil {
		if e := r.src.evaluateLeaving(vm, ""); r.isUrgent(vm, &e) {
			return 0
		}
	}
	return left
}

// regularReturnBan is returnBanLeft of a VM that is not urgent.
func (r *planningRound) regularReturnBan(vm *VM, to HostID) time.Duration {
	h := &vm.History
	if h.LastFrom == "" || h.LastFrom != to || h.LastMoved.IsZero() {
		return 0
	}
	return max(0, r.p.ReturnAfter-max(0, r.now.Sub(h.LastMoved)))
}

// isUrgent says whether the VM's leaving avoids so much contention that its cool-down
// and its return ban are ignored. Both exist to keep wrong forecasts from moving VMs to
// and fro. Each migration in the last 24 h doubles the gain that is needed, and after
// maxDailyMoves no gain is enough. Gain from making room for other VMs does not count.
func (r *planningRound) isUrgent(vm *VM, e *Evaluation) bool {
	least := r.p.urgentGain(len(vm.History.recentMoves(r.now)))
	return least > 0 && e.Gain-e.RoomGain >= least
}

// urgentGain is the gain above which a VM with that many migrations in 24 h is urgent;
// 0: it never is.
func (p *Policy) urgentGain(moves int) CoreSeconds {
	if moves >= maxDailyMoves {
		return 0
	}
	return CoreSeconds(math.Ldexp(p.UrgentFactor, max(0, moves-1))) * p.MinGain
}

// urgentGainHint says which gain would make the VM urgent.
func (r *planningRound) urgentGainHint(vm *VM) string {
	least := r.p.urgentGain(len(vm.History.recentMoves(r.now)))
	if least == 0 {
		return ""
	}
	return fmt.Sprintf("; sooner if that gains %.2f core-seconds", least)
}
