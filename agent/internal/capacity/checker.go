// Package capacity answers whether the cluster tolerates the failure of a host or zone (N+1), and how many more
// VMs it takes. Begin at Checker.Capacity.
package capacity

import (
	"context"
	"sync/atomic"
	"time"

	"headroom/agent/api"
	"headroom/agent/internal/node"
	"headroom/agent/internal/survey"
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

	checking node.Semaphore
	// capacity is the last answer, which is reused until capacityUntil. Both are guarded by checking.
	capacity      api.Capacity
	capacityUntil time.Time
}

// New returns a Checker.
func New(n *node.Node, surveyor *survey.Surveyor) *Checker {
	return &Checker{node: n, survey: surveyor, began: time.Now(), checking: make(node.Semaphore, 1)}
}

// Run keeps the results of CountUnprotected and CountSlots current until ctx ends.
func (s *Checker) Run(ctx context.Context) {
	node.RepeatWork(ctx, 2*s.node.Round, surveyRounds*s.node.Round, s.surveyPeers)
}
