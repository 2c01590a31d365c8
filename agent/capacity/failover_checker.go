package capacity

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/agent/trend"
	"headroom/agent/work"
)

// LevelSource returns the cluster's CPU demand and allocated memory, and the hosts that are missing in it.
type LevelSource func(context.Context) (trend.History, []api.SilentHost)

// FailoverChecker is safe for concurrent use.
type FailoverChecker struct {
	opts     Options
	surveyor *Surveyor
	began    time.Time

	examples atomic.Pointer[datedExamples]
	slots    atomic.Pointer[countedSlots]
	ownLoss  atomic.Pointer[ownLoss] // nil: not known
	runway   atomic.Pointer[api.Runway]
	// unknownRunways counts the latest results that were all unknown.
	unknownRunways atomic.Int64
	advice         adviceKeeper
	verdicts       verdictCache
	missing        missingReports

	checking work.Semaphore
}

func newFailoverChecker(o Options, surveyor *Surveyor) *FailoverChecker {
	return &FailoverChecker{opts: o, surveyor: surveyor, began: time.Now(), checking: make(work.Semaphore, 1)}
}

// Run keeps the results of CountUnprotected, CountSlots and LatestRunway current until ctx ends.
func (s *FailoverChecker) Run(ctx context.Context) {
	cluster.Handle(s.opts.Mesh, methodAdvice, s.advice.answerPeer)
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() { work.Repeat(ctx, firstRunway, runwayInterval, s.refreshRunway) })
	work.Repeat(ctx, 2*s.opts.Round, surveyRounds*s.opts.Round, s.surveyPeers)
}
