// Package rooms is the agent's side of package room. It asks the other hosts for their sheets and answers their
// calls. It keeps this host's holds, plans its drain and follows that plan, and brings its VMs back. Begin at
// Service. It reaches the platform only through the functions in Options.
package rooms

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"headroom/agent/api"
	"headroom/agent/events"
	"headroom/agent/migration"
	"headroom/agent/orders"
	"headroom/agent/peers"
	"headroom/agent/platform"
	"headroom/agent/records"
	"headroom/mesh"
	"headroom/planner"
	"headroom/planner/room"
)

// Options is what a Service is made from.
type Options struct {
	ID         planner.HostID // of this host
	Name, Zone string
	Mesh       peers.Mesh // nil: the host stands alone
	Cluster    *peers.Cluster
	Book       *Book
	Journal    migration.Journal
	Orders     *orders.Store
	Migrations *records.Migrations
	Audit      records.Audit
	Events     *events.Stream
	Logger     *slog.Logger
	Policy     func() planner.Policy
	Round      time.Duration // between two planning rounds
	Sleepers   Sleepers

	// Host returns this host as it is now, without its holds.
	Host func() planner.Host
	// AsDrained returns a result of Host with what the platform says of its VMs in a drain.
	AsDrained func(planner.Host) planner.Host
	// State returns what the planner remembers now, and OtherGuests those that no drain moves.
	State       func() planner.State
	OtherGuests func() []platform.OtherGuest
	// CompareDefinition is that of driver.DefinitionComparer.
	CompareDefinition func(context.Context, planner.Need) (problems, missingDisks []string)
	// WasRevoked says whether the cluster's authority has revoked a host.
	WasRevoked func(planner.HostID) bool
	// Alarm publishes what needs an operator. The VM may be empty.
	Alarm func(vm, text string)
	// AwaitLeases returns when Host has each lease that was admitted before the call.
	AwaitLeases func(context.Context) error
	// ReadDefinition returns the VM of a domain's XML with more rules. Both may be empty.
	ReadDefinition func(xml string, rules []api.Rule) (planner.VM, error)
	// StartMigration starts a migration as the planner does.
	StartMigration func(ctx context.Context, vm planner.VM, to planner.HostID) error
}

// Service is an api.RoomSource. Make it with New. All methods may be called from any goroutine.
type Service struct {
	opts  Options
	began time.Time
	// Each of these has an element while that is done, which is too costly, or not correct, to do twice at a time.
	granting, reserving, asking, checking, replanning chan struct{}

	examples atomic.Pointer[datedExamples]
	homeless atomic.Pointer[int] // nil: not known
	// capacity is the last answer, which is given again until capacityUntil. Both are guarded by checking.
	capacity      api.Capacity
	capacityUntil time.Time
	grants        grantCounter // guarded by granting
	returns       returns
	// unfollowed has for a reservation the move of its VM after which tendHolds has raised an alarm.
	unfollowed map[string]time.Time

	roster     keptMap[planner.HostID, rosterEntry]
	homes      keptMap[planner.VMID, keptHome]
	zoneRivals atomic.Pointer[map[planner.VMID]string]
	expected   expected

	lastPreview atomic.Pointer[datedPlan]    // nil: no dry run was asked for
	following   atomic.Pointer[followedPlan] // nil: the host is not drained, or only just
	expecting   []planner.HostID             // those that hold room for the drain; guarded by replanning
	alarmedFor  time.Time                    // the last time that the drain has missed; the goroutine of tendDrain owns it
}

var _ api.RoomSource = (*Service)(nil)

// maxAskers is how many questions are put to all hosts at a time.
const maxAskers = 4

// New returns a Service. It answers other hosts once Run is called.
func New(o Options) (*Service, error) {
	s := &Service{opts: o, began: time.Now(),
		granting: make(chan struct{}, 1), reserving: make(chan struct{}, 1), checking: make(chan struct{}, 1),
		replanning: make(chan struct{}, 1), asking: make(chan struct{}, maxAskers),
		returns: returns{begun: make(chan struct{}, 1), tried: map[planner.VMID]time.Time{}}, unfollowed: map[string]time.Time{}}
	s.zoneRivals.Store(&map[planner.VMID]string{})
	return s, errors.Join(s.roster.open(o.Journal, "cluster/roster"), s.homes.open(o.Journal, "cluster/homes"))
}

// takeTurn waits until there is a place in a channel. The caller gives it back with done.
func takeTurn(ctx context.Context, turns chan struct{}) (done func(), err error) {
	select {
	case turns <- struct{}{}:
		return func() { <-turns }, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: too many questions about room at a time: %w", api.ErrConflict, ctx.Err())
	}
}

// The methods of calls between hosts.
const (
	methodSheet    = "sheet"    // room.Query -> a page of a room.Sheet
	methodHold     = "hold"     // holdRequest -> room.Hold
	methodRelease  = "release"  // the name of a hold -> room.Hold
	methodReturn   = "return"   // planner.VMID -> returnAnswer
	methodCompare  = "compare"  // []compareRequest -> []compareAnswer
	methodExpect   = "expect"   // expectRequest -> for how many VMs the room is held
	methodFarewell = "farewell" // nothing -> nothing
)

// Run answers other hosts, and does what is due, until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	if m := s.opts.Mesh; m != nil {
		m.Handle(methodSheet, s.answerSheet)
		m.Handle(methodHold, NewHandler(s.answerHold))
		m.Handle(methodRelease, NewHandler(s.answerRelease))
		m.Handle(methodReturn, NewHandler(s.answerReturn))
		m.Handle(methodCompare, NewHandler(s.answerCompare))
		m.Handle(methodExpect, NewHandler(s.answerExpect))
		m.Handle(methodFarewell, NewHandler(s.answerFarewell))
	}
	var wg sync.WaitGroup
	wg.Go(func() { RepeatWork(ctx, time.Second, 4*time.Second, s.tendHolds) })
	wg.Go(func() { RepeatWork(ctx, time.Second, time.Second, s.tendDrain) })
	wg.Go(func() { RepeatWork(ctx, time.Second, 4*time.Second, func(context.Context) { s.saveKept() }) })
	if s.opts.Zone != "" {
		wg.Go(func() { RepeatWork(ctx, 2*s.opts.Round, 6*s.opts.Round, s.findZoneRivals) })
	}
	wg.Go(func() { RepeatWork(ctx, 2*s.opts.Round, surveyRounds*s.opts.Round, s.surveyPeers) })
	s.runReturns(ctx)
	wg.Wait()
	s.saveKept()
	return nil
}

// saveKept writes the roster and the homes of the VMs.
func (s *Service) saveKept() {
	s.dropHomes()
	if err := errors.Join(s.roster.save(), s.homes.save()); err != nil {
		s.opts.Logger.Warn("the hosts of the cluster and the homes of the VMs are not saved", "err", err)
	}
}

// RepeatWork calls fn until ctx ends. The pause before each call is twice the last one, up to longest.
func RepeatWork(ctx context.Context, pause, longest time.Duration, fn func(context.Context)) {
	for ; ; pause = min(2*pause, longest) {
		select {
		case <-time.After(pause):
			fn(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// NewHandler returns a handler whose request and answer are JSON.
func NewHandler[Request, Answer any](fn func(context.Context, planner.HostID, Request) (Answer, error)) mesh.Handler {
	return func(ctx context.Context, from mesh.HostID, body []byte) ([]byte, error) {
		var request Request
		if err := json.Unmarshal(body, &request); err != nil {
			return nil, fmt.Errorf("decode the request: %w", err)
		}
		answer, err := fn(ctx, planner.HostID(from), request)
		if err != nil {
			return nil, err
		}
		return json.Marshal(answer)
	}
}

// CallHost is the other end of NewHandler.
func CallHost[Answer, Request any](ctx context.Context, s *Service, to planner.HostID, method string, request Request) (answer Answer, err error) {
	body, err := s.sendRequest(ctx, to, method, request)
	if err == nil {
		err = json.Unmarshal(body, &answer)
	}
	return answer, err
}

// callHostOrSelf is CallHost for a host that may be this one, which answers with own.
func callHostOrSelf[Answer, Request any](ctx context.Context, s *Service, to planner.HostID, method string, request Request,
	own func(context.Context, planner.HostID, Request) (Answer, error)) (Answer, error) {
	if to == s.opts.ID {
		return own(ctx, to, request)
	}
	return CallHost[Answer](ctx, s, to, method, request)
}

// hostWithHolds returns this host as the planner sees it, and its holds.
func (s *Service) hostWithHolds(now time.Time) (planner.Host, []room.Hold) {
	holds := s.ListHolds()
	return room.WithHolds(s.opts.Host(), holds, now), holds
}

func (s *Service) publishEvent(kind, text string) {
	s.opts.Logger.Info(text)
	s.opts.Events.Publish(api.Event{Kind: kind, Host: s.opts.Name, Text: text})
}
