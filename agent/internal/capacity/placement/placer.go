// Package placement chooses the hosts on which new VMs start, and reserves slots for them. Begin at Placer.Place.
// It starts no VM itself, and must not import a driver.
package placement

import (
	"headroom/agent/internal/capacity/failover"
	"headroom/agent/internal/capacity/reservations"
	"headroom/agent/internal/capacity/survey"
	"headroom/agent/internal/support/work"
	"headroom/agent/internal/thishost/node"
)

// Placer is safe for concurrent use.
type Placer struct {
	node      *node.Node
	survey    *survey.Surveyor
	holds     *reservations.Keeper
	capacity  *failover.Checker
	reserving work.Semaphore
}

// New returns a Placer.
func New(n *node.Node, surveyor *survey.Surveyor, holds *reservations.Keeper, checker *failover.Checker) *Placer {
	return &Placer{node: n, survey: surveyor, holds: holds, capacity: checker, reserving: make(work.Semaphore, 1)}
}
