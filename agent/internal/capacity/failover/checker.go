// Package failover answers whether the cluster tolerates the failure of a host or zone (N+1), and how many more
// VMs it takes. Begin at Checker.Capacity.
package failover

import (
	"context"
	"sync/atomic"
	"time"

	"headroom/agent/api"
	"headroom/agent/internal/capacity/survey"
	"headroom/agent/internal/support/work"
	"headroom/agent/internal/thishost/node"
)

// Checker is safe for concurrent use.
type Checker struct {
	node   *node.Node
	survey *survey.Surveyor
	began  time.Time

	examples atomic.Pointer[datedExamples]
	ownLoss  atomic.Pointer[ownLoss] // nil: not known
	verdicts verdictCache
	missing  missingReports

	checking work.Semaphore
	// capacity is the last answer, which is reused until capacityUntil. Both are guarded by checking.
	capacity      api.Capacity
	capacityUntil time.Time
}

// New returns a Checker.
func New(n *node.Node, surveyor *survey.Surveyor) *Checker {
	return &Checker{node: n, survey: surveyor, began: time.Now(), checking: make(work.Semaphore, 1)}
}

// Run keeps the results of CountUnprotected and CountSlots current until ctx ends.
func (s *Checker) Run(ctx context.Context) {
	work.Repeat(ctx, 2*s.node.Round, surveyRounds*s.node.Round, s.surveyPeers)
}
