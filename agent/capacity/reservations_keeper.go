package capacity

import (
	"cmp"
	"time"

	"headroom/agent/cluster"
	"headroom/agent/history"
	"headroom/agent/work"
	"headroom/planner"
	"headroom/planner/packing"
)

// The largest VM or reservation.
const (
	maxVCPUs     = 8192
	maxMemoryMiB = 1 << 30
)

const (
	methodHold    = "hold"    // holdRequest -> packing.Reservation
	methodRelease = "release" // the name of a hold -> packing.Reservation
	methodExpect  = "expect"  // expectRequest -> for how many VMs capacity is held
)

// Reservations grants and releases reservations. It is safe for concurrent use.
type Reservations struct {
	opts     Options
	surveyor *Surveyor
	book     *reservationBook
	expected expected

	granting work.Semaphore // held for each change
	grants   grantCounter   // guarded by granting
	// unfollowed has, for a reservation, the migration of its VM after which Tend has raised an alarm.
	unfollowed map[string]time.Time
}

// openReservations reads the reservations from the journal.
func openReservations(o Options, surveyor *Surveyor) (*Reservations, error) {
	book, err := openBook(o.Journal, cmp.Or(o.Clock, history.NewSystemClock()))
	if err != nil {
		return nil, err
	}
	return &Reservations{opts: o, surveyor: surveyor, book: book, granting: make(work.Semaphore, 1), unfollowed: map[string]time.Time{}}, nil
}

// Serve begins to answer other hosts.
func (s *Reservations) Serve() {
	cluster.Handle(s.opts.Mesh, methodHold, s.answerHold)
	cluster.Handle(s.opts.Mesh, methodRelease, s.answerRelease)
	cluster.Handle(s.opts.Mesh, methodExpect, s.answerExpect)
}

// HostWithHolds returns this host as the planner sees it, and its holds.
func (s *Reservations) HostWithHolds(now time.Time) (planner.Host, []packing.Reservation) {
	holds := s.ListHolds()
	return packing.WithReservations(s.opts.View.Host(), holds, now), holds
}

// ListExpected returns the holds for the drains of other hosts.
func (s *Reservations) ListExpected() []packing.Reservation { return s.expected.listHolds("") }
