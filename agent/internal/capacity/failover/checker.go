// Package failover answers whether the cluster tolerates the failure of a host or zone (N+1), and how many more
// VMs it takes. Begin at Checker.Capacity.
package failover

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"headroom/agent/api"
	"headroom/agent/internal/capacity/survey"
	"headroom/agent/internal/cluster/hostcall"
	"headroom/agent/internal/cluster/hosts"
	"headroom/agent/internal/support/levels"
	"headroom/agent/internal/support/work"
	"headroom/agent/internal/thishost/view"
	"headroom/agent/peers"
	"headroom/planner"
)

// Options is what a Checker is made from.
type Options struct {
	ID       planner.HostID // of this host
	Round    time.Duration  // between two planning rounds
	View     view.Reader
	Mesh     peers.Mesh // nil: the host stands alone
	Hosts    *hosts.Inventory
	Surveyor *survey.Surveyor
	// GatherLevels is nil if there is no history.
	GatherLevels LevelSource
}

// LevelSource returns the cluster's CPU demand and allocated memory, and the hosts that are missing in it.
type LevelSource func(context.Context) (levels.History, []api.SilentHost)

// Checker is safe for concurrent use.
type Checker struct {
	opts  Options
	began time.Time

	examples atomic.Pointer[datedExamples]
	ownLoss  atomic.Pointer[ownLoss] // nil: not known
	runway   atomic.Pointer[api.Runway]
	// unknownRunways counts the latest results that were all unknown.
	unknownRunways atomic.Int64
	advice         adviceKeeper
	verdicts       verdictCache
	missing        missingReports

	checking work.Semaphore
	// kept has the last answer of each scope, and is guarded by checking.
	kept [queryScopes]keptCapacity
}

// New returns a Checker.
func New(o Options) *Checker {
	return &Checker{opts: o, began: time.Now(), checking: make(work.Semaphore, 1)}
}

// Run keeps the results of CountUnprotected, CountSlots and LatestRunway current until ctx ends.
func (s *Checker) Run(ctx context.Context) {
	hostcall.Handle(s.opts.Mesh, methodAdvice, s.advice.answerPeer)
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() { work.Repeat(ctx, firstRunway, runwayInterval, s.refreshRunway) })
	work.Repeat(ctx, 2*s.opts.Round, surveyRounds*s.opts.Round, s.surveyPeers)
}
