// Package rooms answers for a host what package room works out: it asks the other hosts for their
// sheets, answers their calls, keeps this host's holds on disk, and runs planned drains and the return
// of VMs. Begin at Service. It reaches libvirt only through the functions in Options.
package rooms

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"headroom/agent/api"
	"headroom/agent/events"
	"headroom/agent/orders"
	"headroom/agent/peers"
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
	Orders     *orders.Store
	Migrations *records.Migrations
	Audit      records.Audit
	Events     *events.Stream
	Logger     *slog.Logger
	Policy     func() planner.Policy
	Round      time.Duration // between two planning rounds

	// Host returns this host as it is now, without its holds.
	Host func() planner.Host
	// AwaitLeases returns when Host has each lease that was admitted before the call.
	AwaitLeases func(context.Context) error
	// ReadDefinition returns the VM of a domain's XML with more rules. Both may be empty.
	ReadDefinition func(xml string, rules []api.Rule) (planner.VM, error)
	// StartMigration starts a migration as the planner does.
	StartMigration func(ctx context.Context, vm planner.VM, to planner.HostID) error
}

// Service is an api.RoomSource. Make it with New. All methods may be called from any goroutine.
type Service struct {
	opts Options
	// Each of these has an element while that is done, which is too costly, or not correct, to do twice at a time.
	granting, reserving, asking, checking chan struct{}

	examples atomic.Pointer[datedExamples]
	homeless atomic.Pointer[int] // nil: not known
	// capacity is the last answer, which is given again until capacityUntil. Both are guarded by checking.
	capacity      api.Capacity
	capacityUntil time.Time
	grants        grantCounter // guarded by granting
	returns       returns
}

var _ api.RoomSource = (*Service)(nil)

// maxAskers is how many questions are put to all hosts at a time.
const maxAskers = 4

// New returns a Service. It answers other hosts once Run is called.
func New(o Options) *Service {
	return &Service{opts: o, granting: make(chan struct{}, 1), reserving: make(chan struct{}, 1), checking: make(chan struct{}, 1),
		asking: make(chan struct{}, maxAskers), returns: returns{begun: make(chan struct{}, 1), tried: map[planner.VMID]time.Time{}}}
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
	methodSheet   = "sheet"   // room.Query -> a page of a room.Sheet
	methodHold    = "hold"    // holdRequest -> room.Hold
	methodRelease = "release" // the name of a hold -> room.Hold
	methodReturn  = "return"  // planner.VMID -> returnAnswer
)

// Run answers other hosts, and does what is due, until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	if m := s.opts.Mesh; m != nil {
		m.Handle(methodSheet, s.answerSheet)
		m.Handle(methodHold, newHandler(s.answerHold))
		m.Handle(methodRelease, newHandler(s.answerRelease))
		m.Handle(methodReturn, newHandler(s.answerReturn))
	}
	var wg sync.WaitGroup
	wg.Go(func() { repeatWork(ctx, time.Second, 4*time.Second, s.tendHolds) })
	wg.Go(func() { repeatWork(ctx, time.Second, time.Second, func(context.Context) { s.beginDueDrain() }) })
	wg.Go(func() { repeatWork(ctx, 2*s.opts.Round, surveyRounds*s.opts.Round, s.surveyPeers) })
	s.runReturns(ctx)
	wg.Wait()
	return nil
}

// repeatWork calls fn until ctx ends. The pause before each call is twice the last one, up to longest.
func repeatWork(ctx context.Context, pause, longest time.Duration, fn func(context.Context)) {
	for ; ; pause = min(2*pause, longest) {
		select {
		case <-time.After(pause):
			fn(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// newHandler returns a handler whose request and answer are JSON.
func newHandler[Request, Answer any](fn func(context.Context, planner.HostID, Request) (Answer, error)) mesh.Handler {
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

// callHost is the other end of newHandler.
func callHost[Answer, Request any](ctx context.Context, s *Service, to planner.HostID, method string, request Request) (answer Answer, err error) {
	body, err := s.sendRequest(ctx, to, method, request)
	if err == nil {
		err = json.Unmarshal(body, &answer)
	}
	return answer, err
}

// hostWithHolds returns this host as the planner sees it, and its holds.
func (s *Service) hostWithHolds(now time.Time) (planner.Host, []room.Hold) {
	holds := s.opts.Book.List()
	return room.WithHolds(s.opts.Host(), holds, now), holds
}

func (s *Service) publishEvent(kind, text string) {
	s.opts.Logger.Info(text)
	s.opts.Events.Publish(api.Event{Kind: kind, Host: s.opts.Name, Text: text})
}
