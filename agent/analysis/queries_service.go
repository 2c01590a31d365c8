package analysis

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/agent/driver"
	"headroom/agent/history"
	"headroom/agent/platform"
	"headroom/agent/records"
	"headroom/agent/state"
	"headroom/agent/trend"
	"headroom/agent/work"
	"headroom/internal/names"
	"headroom/internal/units"
	"headroom/planner"
)

const (
	catalogInterval = 5 * time.Second
	// The totals and decisions of warmPeriod are read ahead, with warmPause between two VMs.
	warmPeriod = 90 * units.Day
	warmPause  = 100 * time.Millisecond
	// maxReaders is how many requests read the history at a time, which limits their memory and CPU.
	maxReaders = 2
	// callTimeout leaves time for two rounds of calls within the timeout of a client.
	callTimeout = 4 * time.Second
)

// ServiceStore is all that a Service needs of history.Store.
type ServiceStore interface {
	Store
	CatalogStore
	Clock() *history.Clock
}

// Options is what a Service is made from.
type Options struct {
	ID          planner.HostID
	Name        string
	Mesh        cluster.Transport // nil: the host stands alone
	Store       ServiceStore
	Interval    time.Duration // between two samples
	Decisions   *records.Decisions
	Migrations  *records.Migrations
	Logger      *slog.Logger
	IsSimulated bool
	// Recorded is nil unless the Store has a manager's statistics.
	Recorded *Recording

	View      func() *state.Snapshot
	HostName  func(planner.HostID) string
	ListHosts func() []cluster.Host
	// ListOffline is that of the driver.
	ListOffline func(ctx context.Context, id string) ([]platform.Domain, error)
	// ListFailures returns the failures of hosts that have hit a guest, or with "" any; nil: none are known.
	ListFailures func(ctx context.Context, guest string, p api.Period) []api.HostFailure
	// AdviceExpiry returns for how long advice stands after it was last given.
	AdviceExpiry func() time.Duration
}

// Recording says since when, and in which steps, a manager's statistics have pressure figures. It is zero if they have none.
type Recording struct {
	Since time.Time
	Step  time.Duration
	// Lacking names the hosts that have no figures of lost time.
	Lacking []string
}

// Service answers the local socket and other hosts. It is safe for concurrent use.
type Service struct {
	opts      Options
	reader    usageReader
	ledger    usageLedger
	catalog   *guestCatalog
	summaries *summaryKeeper
	imported  importedLevels
	earlier   earlierDemand
	year      atomic.Pointer[trend.Year]
	readers   work.Semaphore

	started   time.Time
	slowdowns slowdownCache
	diagnoses diagnosisCache
	// gotOwnCopiesAt belongs to the goroutine that calls archiveLevels.
	gotOwnCopiesAt time.Time
}

// newQueryService returns a Service. Other hosts get no answer before Serve or Run.
func newQueryService(o Options) (*Service, error) {
	if o.Mesh != nil {
		o.Mesh = cluster.Compressed{Transport: o.Mesh}
	}
	reader := usageReader{Store: o.Store, Interval: o.Interval}
	catalog, err := loadCatalog(o.Store)
	return &Service{opts: o, reader: reader, ledger: usageLedger{Reader: reader, Store: o.Store}, summaries: newSummaryKeeper(o.Store),
		catalog: catalog, started: time.Now(), readers: make(work.Semaphore, maxReaders)}, err
}

// Serve begins to answer other hosts.
func (s *Service) Serve() {
	findMethod.registerWith(s)
	seriesMethod.registerWith(s)
	contentionMethod.registerWith(s)
	accountsMethod.registerWith(s)
	diagnosisMethod.registerWith(s)
	storageUsersMethod.registerWith(s)
	activityMethod.registerWith(s)
	loadMethod.registerWith(s)
	levelsMethod.registerWith(s)
	copyMethod.registerWith(s)
	displacedMethod.registerWith(s)
	incidentsMethod.registerWith(s)
	curvesMethod.registerWith(s)
}

// Run calls Serve, and keeps the catalog and the caches current until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	s.Serve()
	var warming sync.WaitGroup
	warming.Go(func() {
		for pause := catalogInterval; driver.Sleep(ctx, pause); pause = units.Day {
			s.warmCaches(ctx)
		}
	})
	warming.Go(func() { work.Repeat(ctx, firstDiagnoses, time.Hour, s.prepareDiagnoses) })
	warming.Go(func() { work.Repeat(ctx, firstCopy, copyInterval, s.copyLevels) })
	warming.Go(func() { work.Repeat(ctx, firstCopy, copyInterval, s.archiveLevels) })
	work.Repeat(ctx, catalogInterval, catalogInterval, func(context.Context) { s.updateCatalog() })
	warming.Wait()
	return nil
}

func (s *Service) updateCatalog() {
	v := s.opts.View()
	if !v.HasVMs {
		return
	}
	if err := s.catalog.NoteVMs(time.Now().UTC(), v.VMs); err != nil {
		s.opts.Logger.Debug("VM names not saved", "err", err) // the history reports its own failures
	}
}

// listEntries returns the catalog, including the VMs that have just started.
func (s *Service) listEntries() []catalogEntry {
	s.updateCatalog()
	return s.catalog.ListEntries()
}

// warmCaches ignores errors, since the request that needs the data will report them.
func (s *Service) warmCaches(ctx context.Context) {
	now := time.Now()
	from := now.Add(-warmPeriod)
	_, _ = s.opts.Decisions.ListProposals(ctx, from)
	for _, e := range s.listEntries() {
		if e.IsRunning && driver.Sleep(ctx, warmPause) {
			_ = s.ledger.AddEarlierDays(ctx, &guestAccount{Entry: e}, from, now)
			_, _ = s.summaries.ReadHours(ctx, e.ID, 0, 0)
		}
	}

	for at := now; now.Sub(at) <= api.MaxIncidentPeriod && driver.Sleep(ctx, warmPause); at = at.Add(-api.IncidentAge) {
		_, _ = s.slowdowns.readDays(ctx, s, at.Add(-min(api.IncidentAge, api.MaxIncidentPeriod-now.Sub(at))), at)
	}
}

// findPresent returns now, or for an assessment when it was made.
func (s *Service) findPresent() time.Time {
	if s.opts.Recorded != nil {
		return s.started
	}
	return time.Now()
}

// listHosts returns the members of the cluster, sorted by name.
func (s *Service) listHosts() []cluster.Host {
	members := cluster.Filter(s.opts.ListHosts(), cluster.Host.IsMember)
	slices.SortFunc(members, func(a, b cluster.Host) int { return names.Compare(a.Name, b.Name) })
	return members
}

// request is that of all methods. Each uses only some of its fields.
type request struct {
	Grid timeGrid `json:"grid"`
	// VM is a UUID, or for findMethod what the user wrote. Empty means the host itself.
	VM    string     `json:"vm,omitempty"`
	Stays []hostStay `json:"stays,omitempty"`
	// Metrics are read of the Stays, in addition to their CPU demand.
	Metrics []api.Metric `json:"metrics,omitempty"`
	// Incidents are those for storageUsersMethod.
	Incidents []api.Incident `json:"incidents,omitempty"`
	// ForSizing asks for the peaks of all stored days, too.
	ForSizing bool `json:"for_sizing,omitempty"`
	// VMs limits accountsMethod to the guests with these UUIDs.
	VMs []string `json:"vms,omitempty"`
	// AllLevels asks levelsMethod for imports and absent hosts too, and lets it leave out unknown hours.
	AllLevels bool `json:"all_levels,omitempty"`
	// AllShared asks incidentsMethod for the incidents of shared storage without the VM too: it may have waited elsewhere.
	AllShared bool `json:"all_shared,omitempty"`
	// Moves are the planned migrations for curvesMethod.
	Moves []api.LoadMove `json:"moves,omitempty"`
}

// method is a question that each host answers from its own history.
type method[Answer any] struct {
	name   string
	answer func(*Service, context.Context, request) (Answer, error)
}

func (m method[Answer]) registerWith(s *Service) {
	cluster.Handle(s.opts.Mesh, m.name, func(ctx context.Context, _ planner.HostID, r request) (Answer, error) {
		return m.answerLocally(ctx, s, r)
	})
}

func (m method[Answer]) answerLocally(ctx context.Context, s *Service, r request) (none Answer, err error) {
	if err := r.Grid.Validate(); err != nil {
		return none, err
	}
	release, err := s.readers.Acquire(ctx)
	if err != nil {
		return none, ctx.Err()
	}
	defer release()
	return m.answer(s, ctx, r)
}

func (m method[Answer]) callHost(ctx context.Context, s *Service, h cluster.Host, r request) (Answer, error) {
	if h.IsSelf {
		return m.answerLocally(ctx, s, r)
	}
	answer, err := cluster.Call[Answer](ctx, s.opts.Mesh, h.ID, m.name, r)
	if checked, ok := any(answer).(validator); ok && err == nil {
		err = checked.Validate()
	}
	return answer, err
}

// validator is an answer whose figures are used in calculations, which they must not make overflow.
type validator interface{ Validate() error }

func (m method[Answer]) askHosts(ctx context.Context, s *Service, r request, targets ...cluster.Host) cluster.Replies[Answer] {
	return cluster.AskAll(ctx, targets, callTimeout, func(ctx context.Context, h cluster.Host) (Answer, error) { return m.callHost(ctx, s, h, r) })
}

// hostAnswer is the answer of the host with a name.
type hostAnswer[Answer any] struct {
	host   string
	answer Answer
}

// askAll asks all hosts at once. Both results are sorted by name.
func (m method[Answer]) askAll(ctx context.Context, s *Service, r request) (answered []hostAnswer[Answer], missing []api.SilentHost) {
	replies := m.askHosts(ctx, s, r, s.listHosts()...)
	for _, reply := range replies {
		if reply.Missing == nil {
			answered = append(answered, hostAnswer[Answer]{reply.Host.Name, reply.Answer})
		}
	}
	return answered, replies.ListMissing()
}

// addOmitted notes that a host has cut a list at its limit.
func addOmitted(missing []api.SilentHost, host string, omitted int, what string) []api.SilentHost {
	if omitted <= 0 {
		return missing
	}
	problem := fmt.Sprintf("its %d %s are left out; choose a shorter period", omitted, what)
	return append(missing, api.SilentHost{Host: host, Problem: problem})
}
