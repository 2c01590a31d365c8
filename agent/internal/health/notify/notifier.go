// Package notify delivers the beginnings and ends of problems to the configured target, in order and with retries.
// Begin at [Open]. It does not decide what is a problem, or which host reports it.
package notify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"headroom/agent/api"
	"headroom/agent/config"
	"headroom/agent/internal/cluster/hostcall"
	"headroom/agent/internal/cluster/hosts"
	"headroom/agent/internal/health"
	"headroom/agent/internal/health/notify/target"
	"headroom/agent/internal/support/journalmap"
)

const (
	maxQueued = 128
	maxAge    = 24 * time.Hour
	// sendInterval keeps within the rate limits of chat services.
	sendInterval  = time.Second
	minRetryDelay = 10 * time.Second
	maxRetryDelay = 5 * time.Minute
)

// Options is what a Notifier is made from.
type Options struct {
	Name       string
	Settings   func() config.Events
	ReadTarget func(path string) (target.Target, error)
	Mesh       hostcall.Transport // nil: the host stands alone
	Hosts      *hosts.Inventory
	Journal    journalmap.Journal
	Logger     *slog.Logger
}

// queueKey is a sequence number that sorts as text.
type queueKey string

// Notifier is safe for concurrent use.
type Notifier struct {
	opts  Options
	queue *journalmap.Map[queueKey, target.Message]
	// queued and recovered wake the delivery: the first if it is idle, the second before a retry.
	queued, recovered chan struct{}
	tests             chan *testRun
	testLimit         *rate.Limiter

	mu sync.Mutex
	// failure and dropped describe the time since the last delivery.
	failure    error
	dropped    int
	latestTest *testRun
}

// Open reads the messages that the agent's last run has not delivered.
func Open(o Options) (*Notifier, error) {
	queue, err := journalmap.Open[queueKey, target.Message](o.Journal, "health/notification/")
	if err != nil {
		return nil, fmt.Errorf("read the queue of notifications: %w", err)
	}
	return &Notifier{opts: o, queue: queue, queued: make(chan struct{}, 1), recovered: make(chan struct{}, 1),
		tests: make(chan *testRun, 1), testLimit: rate.NewLimiter(rate.Every(testInterval), testBurst)}, nil
}

// Enqueue adds a message about a problem, if the settings ask for one.
func (n *Notifier) Enqueue(p api.HealthProblem, hasEnded bool) {
	settings := n.opts.Settings()
	least := cmp.Or(api.Severity(settings.NotifySeverity), api.SeverityWarning)
	// A message about failed deliveries would arrive only once it is no longer true.
	if settings.NotifyURLFile == "" || p.Severity.Rank() < least.Rank() || p.Code == string(health.NotificationFailed) {
		return
	}
	m := target.Message{State: target.Firing, At: time.Now().UTC(), Sender: n.opts.Name,
		Severity: p.Severity, Code: p.Code, Host: p.Host, Subject: p.Subject, Summary: p.Summary(), Remedy: p.Remedy}
	if hasEnded {
		m.State = target.Resolved
	}
	n.editQueue(func(all map[queueKey]target.Message) {
		all[findNextKey(all)] = m
		if len(all) > maxQueued {
			n.dropMessage(all, findLeastUrgent(all))
		}
	})
	wakeDelivery(n.queued)
}

func findNextKey(all map[queueKey]target.Message) queueKey {
	var last uint64
	for key := range all {
		number, _ := strconv.ParseUint(string(key), 10, 64) // 0 if it is damaged
		last = max(last, number)
	}
	return queueKey(fmt.Sprintf("%020d", last+1))
}

// findLeastUrgent returns the oldest message of the lowest severity.
func findLeastUrgent(all map[queueKey]target.Message) queueKey {
	return slices.MinFunc(slices.Sorted(maps.Keys(all)), func(a, b queueKey) int { return all[a].Severity.Rank() - all[b].Severity.Rank() })
}

func (n *Notifier) dropMessage(all map[queueKey]target.Message, key queueKey) {
	n.opts.Logger.Error("notification dropped", "code", all[key].Code, "state", all[key].State, "problem", all[key].Summary)
	delete(all, key)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.dropped++
}

// editQueue also works without the journal, whose failure may be what the message is about.
func (n *Notifier) editQueue(edit func(map[queueKey]target.Message)) {
	n.queue.Edit(edit)
	if err := n.queue.Flush(); err != nil {
		n.opts.Logger.Debug("the queue of notifications is not saved", "err", err)
	}
}

func wakeDelivery(signal chan<- struct{}) {
	select {
	case signal <- struct{}{}:
	default:
	}
}

// Run delivers messages and tests until ctx ends.
func (n *Notifier) Run(ctx context.Context) error {
	hostcall.Handle(n.opts.Mesh, methodTest, n.answerTest)
	var tests sync.WaitGroup
	defer tests.Wait()
	tests.Go(func() { n.runTests(ctx) })
	for ctx.Err() == nil {
		n.deliverQueue(ctx)
		select {
		case <-n.queued:
		case <-ctx.Done():
		}
	}
	return nil
}

func (n *Notifier) deliverQueue(ctx context.Context) {
	var delay time.Duration
	rejected := rejectedProblems{}
	for len(n.queue.Load()) > 0 && ctx.Err() == nil {
		if err := n.deliverNext(ctx, rejected); err != nil {
			delay = min(max(2*delay, minRetryDelay), maxRetryDelay)
			n.opts.Logger.Warn("notification not delivered", "err", err, "retry_in", delay)
		} else {
			delay = sendInterval
		}
		select {
		case <-time.After(delay):
		case <-n.recovered:
		case <-ctx.Done():
		}
	}
}

// problemID is the same for the beginning and the end of a problem.
type problemID struct{ code, host, subject string }

func identifyProblem(m target.Message) problemID { return problemID{m.Code, m.Host, m.Subject} }

// rejectedProblems have a message that the server has refused. They wait until all others have had their turn.
type rejectedProblems map[problemID]bool

// chooseNext returns the oldest message of another problem. If there is none, it starts over.
func (r rejectedProblems) chooseNext(queue map[queueKey]target.Message) queueKey {
	keys := slices.Sorted(maps.Keys(queue))
	for _, key := range keys {
		if !r[identifyProblem(queue[key])] {
			return key
		}
	}
	clear(r)
	return keys[0]
}

func (n *Notifier) deliverNext(ctx context.Context, rejected rejectedProblems) error {
	queue := n.queue.Load()
	key := rejected.chooseNext(queue)
	path := n.opts.Settings().NotifyURLFile
	if path == "" || time.Since(queue[key].At) > maxAge {
		n.editQueue(func(all map[queueKey]target.Message) { n.dropMessage(all, key) })
		return nil
	}
	_, err := n.sendMessage(ctx, path, queue[key])
	if _, isRejected := errors.AsType[*target.RejectedError](err); isRejected {
		rejected[identifyProblem(queue[key])] = true
	}
	if _, isPartial := errors.AsType[*target.PartialError](err); isPartial {
		n.opts.Logger.Warn("notification not delivered to all recipients", "code", queue[key].Code, "err", err)
	} else if err != nil {
		return err
	}
	n.editQueue(func(all map[queueKey]target.Message) { delete(all, key) })
	return nil
}

// sendMessage reads the URL each time, so that a new token needs no reload.
func (n *Notifier) sendMessage(ctx context.Context, path string, m target.Message) (service string, _ error) {
	to, err := n.opts.ReadTarget(path)
	if err == nil {
		service = to.Service()
		err = to.Send(ctx, m)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.failure = err
	if err == nil {
		n.dropped = 0
	}
	return service, err
}

// FindProblems reports an unusable URL, and a failed attempt until a later one succeeds.
func (n *Notifier) FindProblems() []health.Problem {
	path := n.opts.Settings().NotifyURLFile
	if path == "" {
		return nil
	}
	_, err := n.opts.ReadTarget(path)
	queued := len(n.queue.Load())
	n.mu.Lock()
	defer n.mu.Unlock()
	if err = cmp.Or(err, n.failure); err == nil {
		return nil
	}
	text := fmt.Sprintf("it cannot send notifications (%d queued, %d dropped): %v", queued, n.dropped, err)
	return []health.Problem{{Code: health.NotificationFailed, Text: text}}
}
