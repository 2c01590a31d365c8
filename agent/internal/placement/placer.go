// Package placement chooses the hosts on which new VMs start, and reserves slots for them. Begin at Placer.Place.
// It starts no VM itself, and must not import a driver.
package placement

import (
	"headroom/agent/internal/capacity"
	"headroom/agent/internal/node"
	"headroom/agent/internal/reservations"
	"headroom/agent/internal/survey"
)

// Placer is safe for concurrent use.
type Placer struct {
	node      *node.Node
	survey    *survey.Surveyor
	holds     *reservations.Keeper
	capacity  *capacity.Checker
	reserving node.Semaphore
}

// New returns a Placer.
func New(n *node.Node, surveyor *survey.Surveyor, holds *reservations.Keeper, checker *capacity.Checker) *Placer {
	return &Placer{node: n, survey: surveyor, holds: holds, capacity: checker, reserving: make(node.Semaphore, 1)}
}
