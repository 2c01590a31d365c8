package state

import (
	"time"

	"headroom/agent/migration"
	"headroom/agent/platform"
	"headroom/planner"
	"headroom/planner/negotiate"
	"headroom/planner/packing"
)

// A Contributor adds to a host what one part of the agent knows of this moment. It must not wait, and must copy a
// slice before it changes it. All contributors of one call get the same migrations.
type Contributor func(host *planner.Host, migrations migration.Snapshot)

// NewContributor returns a Contributor that does not depend on the migrations.
func NewContributor(add func(*planner.Host)) Contributor {
	return func(host *planner.Host, _ migration.Snapshot) { add(host) }
}

// Connection is what a Host needs of the parts that are built after it.
type Connection struct {
	// IsManaged is as in the driver's traits.
	IsManaged bool
	// WhyUnconfirmed says which statement of the operator migrations wait for; empty: none.
	WhyUnconfirmed func() string
	ListMigrations func() migration.Snapshot
	// Contributors are called in this order.
	Contributors     []Contributor
	ListReservations func() []packing.Reservation
}

// Connect completes the Host. Call it once, before any goroutine uses the Host.
func (h *Host) Connect(c Connection) { h.connection = c }

// Current returns the published snapshot, with the migrations, commands and reservations of this moment.
func (h *Host) Current() Snapshot {
	current := *h.Published()
	current.Host = h.AddPresentState(current.Host, h.connection.ListMigrations())
	return current
}

// CurrentHost returns the host of Current.
func (h *Host) CurrentHost() planner.Host { return h.Current().Host }

// HostWithLeases is CurrentHost with some leases in place of the driver's.
func (h *Host) HostWithLeases(leases []negotiate.Lease) planner.Host {
	migrations := h.connection.ListMigrations()
	migrations.Leases = leases
	return h.AddPresentState(h.Published().Host, migrations)
}

// AddPresentState adds to a host what changes between two rounds of the loop.
func (h *Host) AddPresentState(host planner.Host, migrations migration.Snapshot) planner.Host {
	host = h.addContributions(host, migrations)
	return packing.WithReservations(host, h.connection.ListReservations(), time.Now())
}

func (h *Host) addContributions(host planner.Host, migrations migration.Snapshot) planner.Host {
	_, host.Draining = h.Commands.Draining()

	maintenance := h.Info().Maintenance
	host.InMaintenance = maintenance != ""
	host.ArrivalsFail = maintenance

	for _, contribute := range h.connection.Contributors {
		contribute(&host, migrations)
	}

	return host
}

// AddSwap notes in a host the swap of two VMs that the planner has begun.
func (h *Host) AddSwap(host *planner.Host) { *host = h.Published().Planner.WithSwap(*host) }

// Host is CurrentHost without the reservations.
func (h *Host) Host() planner.Host {
	return h.addContributions(h.Published().Host, h.connection.ListMigrations())
}

// State returns what the planner remembers, with the operators' answers of this moment.
func (h *Host) State() planner.State {
	state := h.Published().Planner
	state.Answers = h.Commands.Answers(time.Now())
	return state
}

// OtherGuests returns the guests that cannot migrate live.
func (h *Host) OtherGuests() []platform.OtherGuest { return h.Published().OtherGuests }
