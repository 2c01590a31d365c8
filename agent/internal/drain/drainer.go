// Package drain plans how this host is emptied, shows that plan as a dry run, and keeps it current while the
// planner's rounds carry it out. Begin at Drainer.
package drain

import (
	"context"
	"sync/atomic"
	"time"

	"headroom/agent/internal/node"
	"headroom/agent/internal/reservations"
	"headroom/agent/internal/survey"
	"headroom/agent/orders"
	"headroom/planner"
	"headroom/planner/room"
)

// Drainer is safe for concurrent use.
type Drainer struct {
	node   *node.Node
	survey *survey.Surveyor
	holds  *reservations.Keeper

	previewing, replanning node.Semaphore

	lastPreview atomic.Pointer[datedPlan]    // nil: no dry run was asked for
	following   atomic.Pointer[followedPlan] // nil: the host is not drained, or only just
	expecting   []planner.HostID             // those that hold capacity for the drain; guarded by replanning
	alarmedFor  time.Time                    // the last deadline that the drain has missed; Run owns it
}

// New returns a Drainer.
func New(n *node.Node, surveyor *survey.Surveyor, holds *reservations.Keeper) *Drainer {
	return &Drainer{node: n, survey: surveyor, holds: holds, previewing: make(node.Semaphore, 1), replanning: make(node.Semaphore, 1)}
}

// Run does what is due for this host's drain until ctx ends.
func (s *Drainer) Run(ctx context.Context) {
	node.RepeatWork(ctx, time.Second, time.Second, s.tendDrain)
}

// AddToHost notes in this host the drain that is under way or scheduled.
func (s *Drainer) AddToHost(h *planner.Host) {
	if order, ok := s.node.Orders.Draining(); ok {
		h.Drain = s.describeDrain(h, order)
	} else if scheduled, ok := s.node.Orders.PlannedDrain(); ok {
		h.AwaitsDrain = time.Until(scheduled.At) < nearDrain
	}
}

// AddToReport notes in this host's capacity report its drain, and the guests that a drain would leave.
func (s *Drainer) AddToReport(sheet *room.Sheet) {
	guests := s.node.OtherGuests()
	sheet.Absence = s.describeAbsence()
	sheet.Containers = nameGuests(guests, true)
	sheet.ShutOff = nameGuests(guests, false)
	order, _ := s.findOrder()
	s.newOwnDrain(order, nil).markVMs(sheet)
}

// NewSource returns what this host would have against the migrations of a drain.
func (s *Drainer) NewSource(order orders.Drain) survey.Source {
	return s.newOwnDrain(order, s.node.Cluster.List())
}

// newPlannerOrder returns the options of a drain as the planner needs them.
func newPlannerOrder(order orders.Drain) planner.DrainOrder {
	return planner.DrainOrder{Forced: order.Force, WithDisks: order.WithDisks, ForSleep: order.ForSleep, IsAutomatic: order.IsAutomatic}
}
