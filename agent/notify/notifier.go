package notify

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/agent/config"
	"headroom/agent/health"
	"headroom/agent/journal"
	"headroom/planner"
)

const (
	maxQueued = 128
	maxAge    = 24 * time.Hour
)

// Options is what a Notifier is made from.
type Options struct {
	Name       string
	Settings   func() config.Events
	ReadTarget func(path string) (Target, error)
	Mesh       cluster.Transport // nil: the host stands alone
	Hosts      *cluster.Inventory
	Journal    journal.Journal
	Logger     *slog.Logger
	// GatherTime is how long a notice waits for others of its kind.
	GatherTime time.Duration
	// ListProblems returns the cluster's present problems.
	ListProblems func() []api.HealthProblem
}

// Notifier is safe for concurrent use.
type Notifier struct {
	opts Options
	self planner.HostID // set by Run
	// stored has this host's notices, and the copies of those whose origin has failed.
	stored *journal.Map[queueKey, notice]
	// queued wakes the delivery if it is idle.
	queued    chan struct{}
	tests     chan *testRun
	testLimit *rate.Limiter

	mu          sync.Mutex // guards all below
	queue       queue
	receipts    []receipt // the latest last
	relayLimits map[planner.HostID]*rate.Limiter
	livePeers   []planner.HostID
	exchangedAt time.Time
	// failedAt is the time of the latest failed attempt. Nothing is sent before resumesAt.
	failedAt, resumesAt time.Time
	// failure and dropped describe the time since the last delivery.
	failure    failure
	dropped    int
	latestTest *testRun
}

// Open reads the messages that the agent's last run has not delivered.
func Open(o Options) (*Notifier, error) {
	stored, err := journal.OpenMap[queueKey, notice](o.Journal, "health/notification/")
	if err != nil {
		return nil, fmt.Errorf("read the queue of notifications: %w", err)
	}
	return &Notifier{opts: o, stored: stored, queue: restoreQueue(stored.Load()), relayLimits: map[planner.HostID]*rate.Limiter{},
		queued: make(chan struct{}, 1), tests: make(chan *testRun, 1), testLimit: rate.NewLimiter(rate.Every(testInterval), testBurst)}, nil
}

// readThreshold returns the lowest severity that this host sends; "": it has no target.
func (n *Notifier) readThreshold() api.Severity {
	settings := n.opts.Settings()
	if settings.NotifyURLFile == "" {
		return ""
	}
	return cmp.Or(api.Severity(settings.NotifySeverity), api.SeverityWarning)
}

// Enqueue adds a message about a problem, if the settings ask for one. Without a target, those of the peers decide.
func (n *Notifier) Enqueue(p api.HealthProblem, hasEnded bool) {
	if !meetsThreshold(p.Severity, cmp.Or(n.readThreshold(), api.SeverityInfo)) {
		return
	}
	state := Firing
	if hasEnded {
		state = Resolved
	}

	n.addNotice(newNotice(p, state, n.opts.Name))
}

// EnqueueSummary adds a message about the end or the stop of a rolling maintenance.
func (n *Notifier) EnqueueSummary(run api.Rolling) {
	summary := newSummary(run.State, run.ID, n.opts.Name)
	summary.Summary = cluster.CleanText(run.Summary, maxSummary)

	n.addNotice(summary)
}

// summaryPrefix and the state of a run are the code of its summary.
const summaryPrefix = "maintenance_"

func newSummary(state api.RollingState, runID, sender string) notice {
	m := Message{State: Summary, At: time.Now().UTC(), Sender: sender, Severity: api.SeverityWarning}
	if state == api.RollingFinished || state == api.RollingAborted {
		m.Severity = api.SeverityInfo
	} else {
		state = api.RollingStopped
	}

	m.Code, m.Subject = summaryPrefix+string(state), cluster.CleanText(runID, cluster.MaxName)

	return notice{Message: m}
}

func (n *Notifier) addNotice(own notice) {
	n.mu.Lock()
	n.queue.addOwn(own)
	n.countDropped(n.queue.removeExcess())
	n.mu.Unlock()

	n.saveQueue()
	wakeDelivery(n.queued)
}

func newNotice(p api.HealthProblem, state State, sender string) notice {
	m := Message{State: state, At: time.Now().UTC(), Sender: sender,
		Severity: p.Severity, Code: p.Code, Host: p.Host, Subject: p.Subject, Summary: p.Summary(), Remedy: p.Remedy}
	return notice{Message: m, HostID: planner.HostID(p.HostID)}
}

// countDropped logs those of the removed entries that this host should have delivered. The caller holds mu.
func (n *Notifier) countDropped(removed []*entry) {
	for _, e := range removed {
		if e.DeliveredBy == "" && !e.isAboutDelivery() && e.isWanted(n.readThreshold()) {
			n.opts.Logger.Error("notification dropped", "code", e.Code, "state", e.State, "problem", e.Summary)
			n.dropped++
		}
	}
}

// isOrphan reports whether an entry came from a peer that is now unreachable. The caller holds mu.
func (n *Notifier) isOrphan(e *entry) bool {
	return !e.isOwn() && !slices.Contains(n.livePeers, e.Origin)
}

// saveQueue tolerates a failure of the journal, which may be what a message is about.
func (n *Notifier) saveQueue() {
	n.mu.Lock()
	n.stored.Edit(func(all map[queueKey]notice) {
		clear(all)
		for _, e := range n.queue.entries {
			if e.isOwn() || n.isOrphan(e) {
				all[e.key] = e.notice
			}
		}
	})
	n.mu.Unlock()

	if err := n.stored.Flush(); err != nil {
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
	n.self = n.opts.Hosts.Self().ID
	cluster.Handle(n.opts.Mesh, methodExchange, n.answerExchange)
	cluster.Handle(n.opts.Mesh, methodTest, n.answerTest)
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

// FindProblems reports an unusable URL, and a failed attempt until a later one succeeds or peers have made up for it.
func (n *Notifier) FindProblems() []health.Problem {
	path := n.opts.Settings().NotifyURLFile
	if path == "" {
		return nil
	}
	_, err := n.opts.ReadTarget(path)

	n.mu.Lock()
	defer n.mu.Unlock()
	queued := n.queue.countUndelivered()
	if queued > 0 || n.failure.isLasting {
		err = cmp.Or(err, n.failure.err)
	}
	if err == nil {
		return nil
	}
	text := fmt.Sprintf("it cannot send notifications (%d queued, %d dropped): %v", queued, n.dropped, err)
	return []health.Problem{{Code: health.NotificationFailed, Text: text}}
}
