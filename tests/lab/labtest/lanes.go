package labtest

import (
	"testing"

	"golang.org/x/sync/errgroup"
)

// Lanes runs some subtests at a time. Cases in a lab mostly wait, so the right number depends on the test, and not on
// the number of cores as with t.Parallel.
type Lanes struct {
	t     *testing.T
	group errgroup.Group
}

// NewLanes returns lanes for the subtests of t. The test must call Wait before it returns.
func NewLanes(t *testing.T, count int) *Lanes {
	lanes := &Lanes{t: t}
	lanes.group.SetLimit(count)

	return lanes
}

// Run starts a subtest as soon as a lane is free.
func (l *Lanes) Run(name string, test func(*testing.T)) {
	l.group.Go(func() error {
		l.t.Run(name, test)
		return nil
	})
}

// Wait returns when all subtests have ended.
func (l *Lanes) Wait() {
	_ = l.group.Wait() // a subtest reports its own failure
}
