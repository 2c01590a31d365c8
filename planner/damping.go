package planner

import (
	"fmt"
	"slices"
	"time"

	"headroom/planner/internal/risk"
)

// Between busy hosts, a gain is the small difference of two large risks, and its sign changes with every
// fluctuation of demand. The costs in this file keep VMs from following that noise.

const (
	// The risk that a VM adds to its destination counts with a margin. It rises from leastMargin to 100 % with
	// the risk that the host has already: by 100 points for as much as its cores do in overloadSeconds.
	leastMargin     = 0.05
	overloadSeconds = 600
	// repeatTime is how long after a migration only contention in the history moves a VM again.
	repeatTime = 15 * time.Minute
	// reversalTime is the same for a return, which also costs reversalPrices times the price of a migration.
	reversalTime   = 2 * time.Hour
	reversalPrices = 20
)

// The names of the cost terms.
const (
	marginTerm      = "margin"
	reversalTerm    = "reversal"
	unconfirmedTerm = "unconfirmed"
)

// riskMargin returns the margin on the risk that is added to a host, given its risk before.
func riskMargin(limits risk.Limits, before float64) float64 {
	return min(1, leastMargin+before/max(1, overloadSeconds*limits[risk.CPU]))
}

// weighArrival returns the risk that a demand adds to h, with the margin. h is this host, perhaps without the VMs
// that would make room; the margin is that of the whole host.
func (s *source) weighArrival(h *risk.Host, demand *risk.Demand) float64 {
	added := h.Added(demand).Total
	return added * (1 + riskMargin(h.Limits, s.total.Total))
}

// isReversal reports whether a migration may take a VM back to a host that it left within reversalTime. Only its
// last host is known, so after two migrations in that time every host counts. The return after a drain does not.
func (s *source) isReversal(c *candidate, to HostID) bool {
	return slices.ContainsFunc(c.vms, func(vm *VM) bool {
		if s.now.Sub(vm.History.LastMoved) >= reversalTime || vm.Home.Host == to {
			return false
		}
		moves := vm.History.recentMoves(s.now)
		return vm.History.LastFrom == to || len(moves) > 1 && s.now.Sub(moves[1]) < reversalTime
	})
}

// isRepeat reports whether a migration is a reversal, or follows the last one within repeatTime.
func (s *source) isRepeat(c *candidate, to HostID) bool {
	hasJustMoved := func(vm *VM) bool { return s.now.Sub(vm.History.LastMoved) < repeatTime }
	return slices.ContainsFunc(c.vms, hasJustMoved) || s.isReversal(c, to)
}

// addDampingCosts adds the costs of a migration whose gain depends on fluctuating demand.
func (s *source) addDampingCosts(e *Evaluation, c *candidate, dst *destination) {
	if c.duty != "" || c.memoryGain > 0 || c.swapsWith == dst.Host || e.Gain <= 0 {
		return
	}
	if s.h.HasReservedGrowth { // that demand is no noise, and is not in the history before it is needed
		return
	}
	margin := riskMargin(dst.host.Limits, dst.total.Total)
	if s.isReversal(c, dst.Host) {
		margin = 1
		s.addTerm(&e.Cost, groupOverhead, reversalTerm, reversalPrices*float64(s.p.Price()), func() string {
			return "within two hours the VM has left that host, or has migrated twice"
		})
	}
	added := float64(e.Destination.With - e.Destination.Without)
	s.addTerm(&e.Cost, groupRisk, marginTerm, margin*max(0, added), func() string {
		return fmt.Sprintf("a margin of %.0f %% on the risk that the VM adds to the destination", 100*margin)
	})
	if s.isRepeat(c, dst.Host) {
		s.addTerm(&e.Cost, groupRisk, unconfirmedTerm, s.sumUnconfirmedGain(c), func() string {
			return "the VM has migrated recently, so contention counts only once it is in the history"
		})
	}
}

// sumUnconfirmedGain returns what a candidate gains by the present, the forecasts and the claims of peers.
// A lack of memory always counts, because it need not have a history.
func (s *source) sumUnconfirmedGain(c *candidate) float64 {
	var ahead risk.Demand
	for _, r := range []risk.Resource{risk.CPU, risk.Disk, risk.Network} {
		ahead[r].Ahead = c.demand[r].Ahead
	}
	return max(0, min(c.saved.Total, s.host.Removed(&ahead).Total)) + float64(c.roomGain)
}

// refuseForGain returns the refusal of a migration that gains less than it needs. It names the damping
// if that alone keeps the VM.
func (s *source) refuseForGain(e *Evaluation, need CoreSeconds) Refusal {
	var margin, repeat CoreSeconds
	for _, term := range e.Cost.Terms {
		switch term.Name {
		case marginTerm:
			margin += term.Value
		case reversalTerm, unconfirmedTerm:
			repeat += term.Value
		}
	}
	text := s.formatText("gains %.2f core-seconds and needs more than %.2f", e.Gain, need)
	switch {
	case e.Gain > s.requiredGain(e.Cost.Total-repeat):
		return refuse(RefuseCooldown, "the VM has migrated recently, and does so again only for contention that has lasted")
	case e.Gain > s.requiredGain(e.Cost.Total-margin):
		text += ", because much of the risk would only shift to that host"
	}
	return Refusal{Kind: RefuseGain, Text: text}
}
