// Package reservations tracks the capacity that this host has reserved for operators, new VMs, and the
// drains of other hosts. Begin at Keeper.
package reservations

import (
	"context"
	"log/slog"
	"time"

	"headroom/agent/internal/capacity/survey"
	"headroom/agent/internal/cluster/hostcall"
	"headroom/agent/internal/cluster/hosts"
	"headroom/agent/internal/support/work"
	"headroom/agent/internal/thishost/view"
	"headroom/agent/migration"
	"headroom/agent/orders"
	"headroom/agent/peers"
	"headroom/agent/records"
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

// Options is what a Keeper is made from.
type Options struct {
	ID         planner.HostID // of this host
	Name       string
	View       view.Reader
	Mesh       peers.Mesh // nil: the host stands alone
	Cluster    *peers.Cluster
	Hosts      *hosts.Inventory
	Journal    migration.Journal
	Commands   *orders.Store
	Migrations *records.Migrations
	Audit      records.Audit
	Surveyor   *survey.Surveyor
	Notifier   view.Notifier
	Logger     *slog.Logger
	// AwaitLeases returns when View has each lease that was admitted before the call.
	AwaitLeases func(context.Context) error
	// ReleasePlace takes the place from a guest of this host that is off.
	ReleasePlace func(guestID string) error
}

// Keeper grants and releases reservations. It is safe for concurrent use.
type Keeper struct {
	opts     Options
	book     *Book
	expected expected

	granting work.Semaphore // held for each change
	grants   grantCounter   // guarded by granting
	// unfollowed has, for a reservation, the migration of its VM after which Tend has raised an alarm.
	unfollowed map[string]time.Time
}

// Open reads the reservations from the journal.
func Open(o Options) (*Keeper, error) {
	book, err := OpenBook(o.Journal)
	if err != nil {
		return nil, err
	}
	return &Keeper{opts: o, book: book, granting: make(work.Semaphore, 1), unfollowed: map[string]time.Time{}}, nil
}

// Serve begins to answer other hosts.
func (s *Keeper) Serve() {
	hostcall.Handle(s.opts.Mesh, methodHold, s.answerHold)
	hostcall.Handle(s.opts.Mesh, methodRelease, s.answerRelease)
	hostcall.Handle(s.opts.Mesh, methodExpect, s.answerExpect)
}

// HostWithHolds returns this host as the planner sees it, and its holds.
func (s *Keeper) HostWithHolds(now time.Time) (planner.Host, []room.Hold) {
	holds := s.ListHolds()
	return room.WithHolds(s.opts.View.Host(), holds, now), holds
}

// ListExpected returns the holds for the drains of other hosts.
func (s *Keeper) ListExpected() []room.Hold { return s.expected.listHolds("") }
