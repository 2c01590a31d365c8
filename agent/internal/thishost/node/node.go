// Package node describes this host to the services that work across the cluster, such as drains and
// reservations. They reach the platform only through a Node.
package node

import (
	"context"
	"log/slog"
	"time"

	"headroom/agent/api"
	"headroom/agent/events"
	"headroom/agent/internal/cluster/hostcall"
	"headroom/agent/internal/cluster/hosts"
	"headroom/agent/migration"
	"headroom/agent/orders"
	"headroom/agent/peers"
	"headroom/agent/platform"
	"headroom/agent/records"
	"headroom/planner"
	"headroom/planner/negotiate"
	"headroom/planner/room"
)

// MaxName is the longest name of a reservation, guest or host that is exchanged, in bytes.
const MaxName = 100

// ListingDelay is how long after a migration the platform's list of guests may still be outdated.
const ListingDelay = 15 * time.Second

// Node is this host. Its fields never change, and its functions are safe for concurrent use.
type Node struct {
	ID         planner.HostID
	Name, Zone string
	Mesh       peers.Mesh // nil: the host stands alone
	Cluster    *peers.Cluster
	Hosts      *hosts.Inventory
	Journal    migration.Journal
	Orders     *orders.Store
	Migrations *records.Migrations
	Audit      records.Audit
	Events     *events.Stream
	Logger     *slog.Logger
	Round      time.Duration // between two planning rounds

	Policy func() planner.Policy
	// Host returns this host as it is now, without its reservations.
	Host func() planner.Host
	// State returns what the planner remembers.
	State func() planner.State
	// OtherGuests returns the guests that cannot migrate live.
	OtherGuests func() []platform.OtherGuest
	// ListOffline describes one of those guests, or all of them if id is empty. It queries the platform.
	ListOffline func(ctx context.Context, id planner.VMID) ([]planner.VM, error)
	// PoolSpace returns what the disks of another host's VM would take here.
	PoolSpace func(context.Context, planner.Need) ([]room.PoolSpace, error)
	// RequestRound lets the planner continue a drain now.
	RequestRound func()
	// AwaitLeases returns when Host has each lease that was admitted before the call.
	AwaitLeases func(context.Context) error
	// ReadDefinition returns the VM of a domain's XML with more rules. Both may be empty.
	ReadDefinition func(xml string, rules []api.Rule) (planner.VM, error)
	// CompareDefinition is that of driver.DefinitionComparer.
	CompareDefinition func(context.Context, planner.Need) (problems, missingDisks []string)
	// StartMigration starts a migration to a host that has just been probed.
	StartMigration func(ctx context.Context, vm planner.VM, to planner.HostID, cause planner.Cause) error
	// DescribePower returns the Power of this host's capacity report.
	DescribePower func() *room.Power
	// WakeHost begins to wake a host for a new VM.
	WakeHost func(context.Context, planner.HostID) error
	// Alarm publishes what needs an operator. The VM may be empty.
	Alarm func(vm, text string)
}

// PublishEvent logs and publishes an event of this host.
func (n *Node) PublishEvent(kind, text string) {
	n.Logger.Info(text)
	n.Events.Publish(api.Event{Kind: kind, Host: n.Name, Text: text})
}

// HasJustLeft reports whether a guest has migrated away after, or shortly before, a list of guests was read.
// A platform may list it for some seconds more.
func (n *Node) HasJustLeft(id planner.VMID, listedAt time.Time) bool {
	m, ok := n.Migrations.LatestOutgoing(string(id))
	return ok && HasMoved(&m.Migration) && !m.MovedBack && listedAt.Sub(*m.Ended) < ListingDelay && !n.HasArrived(id)
}

// HasArrived reports whether the latest completed migration of a guest has brought it to this host.
func (n *Node) HasArrived(id planner.VMID) bool {
	for _, m := range n.Migrations.Latest() {
		isArrival := m.Outcome == string(negotiate.DestOwned)
		if m.VM == string(id) && (isArrival || HasMoved(&m)) {
			return isArrival
		}
	}
	return false
}

// IsOwn reports whether a capacity report is that of this host.
func (n *Node) IsOwn(sheet *room.Sheet) bool { return sheet.ID == n.ID }

// CallAny is hostcall.Call for a host that may be this one, which answers with own.
func CallAny[Answer, Request any](ctx context.Context, n *Node, to planner.HostID, method string, request Request,
	own hostcall.Handler[Request, Answer]) (Answer, error) {
	if to == n.ID {
		return own(ctx, to, request)
	}
	return hostcall.Call[Answer](ctx, n.Mesh, to, method, request)
}

// FindVM returns a VM of a host; nil: it has none with that ID.
func FindVM(h *planner.Host, id planner.VMID) *planner.VM {
	for i := range h.VMs {
		if h.VMs[i].ID == id {
			return &h.VMs[i]
		}
	}
	return nil
}

// HasMoved reports whether a migration has taken its VM away from this host.
func HasMoved(m *api.Migration) bool {
	return m.Role == string(migration.RoleSource) && m.Outcome == string(negotiate.OutcomeMoved) && m.Ended != nil
}
