// Package placement chooses the hosts on which new VMs start, and reserves slots for them. Begin at Placer.Place.
// It starts no VM itself, and must not import a driver.
package placement

import (
	"context"
	"log/slog"

	"headroom/agent/api"
	"headroom/agent/internal/capacity/failover"
	"headroom/agent/internal/capacity/reservations"
	"headroom/agent/internal/capacity/survey"
	"headroom/agent/internal/cluster/hosts"
	"headroom/agent/internal/support/work"
	"headroom/agent/peers"
	"headroom/planner"
)

// Options is what a Placer is made from.
type Options struct {
	ID           planner.HostID
	Cluster      *peers.Cluster
	Hosts        *hosts.Inventory
	Surveyor     *survey.Surveyor
	Reservations *reservations.Keeper
	Failover     *failover.Checker
	Logger       *slog.Logger
	// ReadDefinition returns the VM of a domain's XML with more rules. Both may be empty.
	ReadDefinition func(xml string, rules []api.Rule) (planner.VM, error)
	// RememberRepair makes some migrations a plan that can be approved by its ID.
	RememberRepair func([]api.PlanMove)
	// WakeHost begins to wake a host for a new VM.
	WakeHost func(context.Context, planner.HostID) error
}

// Placer is safe for concurrent use.
type Placer struct {
	opts      Options
	reserving work.Semaphore
}

// New returns a Placer.
func New(o Options) *Placer {
	return &Placer{opts: o, reserving: make(work.Semaphore, 1)}
}
