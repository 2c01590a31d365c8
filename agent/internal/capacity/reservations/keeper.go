// Package reservations tracks the capacity that this host has reserved for operators, new VMs, and the
// drains of other hosts. Begin at Keeper.
package reservations

import (
	"time"

	"headroom/agent/internal/capacity/survey"
	"headroom/agent/internal/cluster/hostcall"
	"headroom/agent/internal/support/work"
	"headroom/agent/internal/thishost/node"
	"headroom/planner"
	"headroom/planner/room"
)

// The largest VM or reservation.
const (
	MaxVCPUs     = 8192
	MaxMemoryMiB = 1 << 30
)

const (
	methodHold    = "hold"    // holdRequest -> room.Hold
	methodRelease = "release" // the name of a hold -> room.Hold
	methodExpect  = "expect"  // expectRequest -> for how many VMs capacity is held
)

// Keeper grants and releases reservations. It is safe for concurrent use.
type Keeper struct {
	node     *node.Node
	survey   *survey.Surveyor
	book     *Book
	expected expected

	granting work.Semaphore // held for each change
	grants   grantCounter   // guarded by granting
	// unfollowed has, for a reservation, the migration of its VM after which Tend has raised an alarm.
	unfollowed map[string]time.Time
}

// Open reads the reservations from the journal.
func Open(n *node.Node, surveyor *survey.Surveyor) (*Keeper, error) {
	book, err := OpenBook(n.Journal)
	if err != nil {
		return nil, err
	}
	return &Keeper{node: n, survey: surveyor, book: book, granting: make(work.Semaphore, 1), unfollowed: map[string]time.Time{}}, nil
}

// Serve begins to answer other hosts.
func (s *Keeper) Serve() {
	hostcall.Handle(s.node.Mesh, methodHold, s.answerHold)
	hostcall.Handle(s.node.Mesh, methodRelease, s.answerRelease)
	hostcall.Handle(s.node.Mesh, methodExpect, s.answerExpect)
}

// HostWithHolds returns this host as the planner sees it, and its holds.
func (s *Keeper) HostWithHolds(now time.Time) (planner.Host, []room.Hold) {
	holds := s.ListHolds()
	return room.WithHolds(s.node.Host(), holds, now), holds
}

// ListExpected returns the holds for the drains of other hosts.
func (s *Keeper) ListExpected() []room.Hold { return s.expected.listHolds("") }
