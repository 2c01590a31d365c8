package capacity

import (
	"context"

	"headroom/agent/api"
	"headroom/agent/driver"
	"headroom/agent/history"
	"headroom/agent/peers"
	"headroom/agent/records"
	"headroom/agent/work"
	"headroom/planner"
)

// Options is what a Service is made from.
type Options struct {
	peers.Self
	Zone  string // of this host; empty: none
	Audit records.Audit
	// Own makes the capacity report of this host.
	Own Reporter
	// ReadConditions returns those of this moment.
	ReadConditions func() Conditions
	// Clock is that by which reservations expire; nil: one that knows of no earlier jump.
	Clock *history.Clock

	// PoolSpace is that of the driver.
	PoolSpace func(context.Context, planner.Need) ([]driver.PoolSpace, error)
	// Definitions is nil if the platform cannot judge a VM that does not run yet.
	Definitions driver.DefinitionComparer
	// ListStorage returns the storage pools of this host; nil: it has none.
	ListStorage func() []api.StoragePool
	// GatherLevels is nil if there is no history.
	GatherLevels LevelSource

	// AwaitLeases returns when View has each lease that was admitted before the call.
	AwaitLeases func(context.Context) error
	// ReleasePlace takes the place from a guest of this host that is off.
	ReleasePlace func(guestID string) error
	// ReadDefinition returns the VM of a domain's XML with more rules. Both may be empty.
	ReadDefinition func(xml string, rules []api.Rule) (planner.VM, error)
	// RememberRepair makes some migrations a plan that can be approved by its ID.
	RememberRepair func([]api.PlanMove)
	// ListFailures returns the unreachable hosts with the fates of their guests; nil: none are known.
	ListFailures func(context.Context, Reports) []api.HostFailure
	// WakeHost begins to wake a host for a new VM.
	WakeHost func(context.Context, planner.HostID) error
}

// Service has the parts of this package. Its Placer and its Reservations together are an api.PlacementService.
type Service struct {
	*Placer
	*Reservations
	Surveyor *Surveyor
	Failover *FailoverChecker
	Zones    *ZoneWatcher
}

// Open builds the parts, and reads the reservations from the journal. Nothing runs or answers yet.
func Open(o Options) (*Service, error) {
	surveyor := newSurveyor(o)
	failover := newFailoverChecker(o, surveyor)

	reservations, err := openReservations(o, surveyor)
	if err != nil {
		return nil, err
	}

	surveyor.listHolds = reservations.ListHolds

	return &Service{
		Placer: &Placer{
			opts:         o,
			surveyor:     surveyor,
			failover:     failover,
			reservations: reservations,
			reserving:    make(work.Semaphore, 1),
		},
		Reservations: reservations,
		Surveyor:     surveyor,
		Failover:     failover,
		Zones:        &ZoneWatcher{Zone: o.Zone, Round: o.Round, View: o.View, Cluster: o.Cluster},
	}, nil
}
