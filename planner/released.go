package planner

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// This file supports the programs and the records of earlier releases.

// Decide is BeginRound for a caller that probes by itself, for the one VM of the decision, and
// then calls Decision.Conclude. Round.Finish finds better moves, because it weighs several VMs.
//
// Deprecated: use [BeginRound].
func Decide(now time.Time, h Host, peers []Peer, st State, p Policy, rng *rand.Rand) (Decision, State) {
	r := BeginRound(now, h, peers, st, p, rng)
	r.Decision.Candidates = slices.DeleteFunc(r.Decision.Candidates, func(id HostID) bool { return !r.hasFeasiblePeerAmong(&r.candidates[0], id) })
	return r.Decision, r.State
}

// Conclude chooses a destination for the VM of a decision from the offers that
// its candidates made. src is the host that the decision was made for. The
// caller probes the candidates, with MakeOffer at each of them, and passes the
// result to State.NoteConclusion.
//
// Deprecated: use [Round.Finish].
func (d Decision) Conclude(src Host, offers []Offer, p Policy) Conclusion {
	s, c := newSourceOf(d.At, VM{ID: d.VM}, src, p)
	if i := slices.IndexFunc(d.Considered, func(x ConsideredVM) bool { return x.VM == d.VM }); i >= 0 {
		c.ConsideredVM, c.capacityGain = d.Considered[i], d.Considered[i].Evaluation.RoomGain
	}
	if d.Need != nil && d.Need.Drain {
		c.duty = d.MigrationCause()
	}
	return d.chooseOption(s.weighOffers(&c, offers), &p)
}

// noteReleasedConclusion is NoteConclusion for a result of Decision.Conclude. It notes the refusals of the probed
// hosts if none of them can take the VM.
func (s State) noteReleasedConclusion(now time.Time, c Conclusion, p Policy) State {
	if c.Decision.To != "" {
		return s
	}
	return s.NoteRefused(now, c.Decision.VM, c.Refused, p)
}

// MigrationCause returns why the VM of the decision should migrate; empty: the decision is about no migration.
// Releases up to 0.3.0 stored no Cause, so for their records it is recovered from the figures and the text.
func (d *Decision) MigrationCause() Cause {
	switch {
	case d.Cause != "" || d.VM == "" && d.Evaluation == nil:
		return d.Cause
	case d.Drain:
		return CauseDrain
	case strings.Contains(d.Reason, "a rule is broken: "):
		return CauseRule
	case strings.Contains(d.Reason, " must stay with a VM that has moved to "):
		return CauseFollow
	}
	if e, _ := d.decisiveEvaluation(); e != nil {
		return e.causeOfGain()
	}
	return CauseContention
}

// PlannedMove is a migration that a host of release 0.5.0 or earlier has scheduled.
type PlannedMove struct {
	VM   VMID   `json:"vm"`
	Name string `json:"name"`
	// To accepted the VM when it was asked; empty: no host did, or none was asked yet.
	// Another host can be chosen when the move starts.
	To      HostID    `json:"to,omitempty"`
	StartAt time.Time `json:"start_at"`
	// ContentionAt is when the contention would begin that the move avoids, and
	// Probability that of demand exceeding capacity.
	ContentionAt time.Time     `json:"contention_at"`
	Resource     string        `json:"resource,omitempty"`
	Probability  float64       `json:"probability"`
	Gain         CoreSeconds   `json:"gain_core_s"`
	Cost         CoreSeconds   `json:"cost_core_s"`
	CopyTime     time.Duration `json:"copy_time_ns"`
}
