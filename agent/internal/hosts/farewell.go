package hosts

import (
	"context"
	"errors"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/internal/hostcall"
	"headroom/mesh"
	"headroom/planner"
)

const methodFarewell = "farewell" // no request, no answer

// Serve begins to answer other hosts.
func (inv *Inventory) Serve() { hostcall.Handle(inv.opts.Mesh, methodFarewell, inv.answerFarewell) }

// answerFarewell notes that a host leaves the cluster for good. Each can say that only of itself.
func (inv *Inventory) answerFarewell(_ context.Context, from planner.HostID, _ struct{}) (struct{}, error) {
	inv.records.Edit(func(all map[planner.HostID]record) {
		if r, isKnown := all[from]; isKnown || len(all) < maxHosts {
			r.LeftAt = time.Now().UTC()
			all[from] = r
		}
	})
	return struct{}{}, nil
}

// SayFarewell tells the other hosts that this one leaves the cluster for good, and forgets them.
func (inv *Inventory) SayFarewell(ctx context.Context) (api.Farewell, error) {
	peers := inv.ListPeers()
	errs := make([]error, len(peers))
	await := hostcall.StartAll(slices.All(peers), func(i int, m mesh.Member) {
		_, errs[i] = hostcall.Call[struct{}](ctx, inv.opts.Mesh, planner.HostID(m.ID), methodFarewell, struct{}{})
	})
	await()
	out := api.Farewell{Silent: []api.SilentHost{}}
	for i, err := range errs {
		if err != nil && !errors.Is(err, hostcall.ErrTooOld) { // an older agent takes each stop for a farewell
			out.Silent = append(out.Silent, api.SilentHost{Host: peers[i].Name, Problem: err.Error()})
		}
	}
	for _, name := range inv.ListSleepingNames() {
		out.Silent = append(out.Silent, api.SilentHost{Host: name, Problem: "it is asleep"})
	}
	inv.records.Edit(func(all map[planner.HostID]record) { clear(all) })
	return out, nil
}
