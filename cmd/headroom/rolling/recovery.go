package rolling

import (
	"context"
	"errors"
	"slices"

	"headroom/agent/api"
	"headroom/internal/finding"
)

// noteStorage records what a host must have back after its update. A repeated update must not forget what its first
// attempt has stopped.
func (h *HostRecord) noteStorage(verdict *api.ShutdownVerdict) {
	h.CephDaemons = unite(h.CephDaemons, verdict.CephDaemons)
	h.DRBDResources = unite(h.DRBDResources, verdict.DRBDResources)
}

func unite(a, b []string) []string {
	both := slices.Concat(a, b)
	slices.Sort(both)

	return slices.Compact(both)
}

// checkStorageRecovered keeps Options.After from removing noout, and the run from going on, before Ceph and DRBD have
// the host back.
func (c *Conductor) checkStorageRecovered(ctx context.Context, h *HostRecord) error {
	if len(h.CephDaemons)+len(h.DRBDResources) == 0 {
		return nil
	}

	state, err := c.clientOf(h.Name).CheckShutdown(ctx)
	if err != nil {
		return err
	}

	if state.Shutdown == nil {
		return errors.New("its agent gives no verdict")
	}

	return c.refuseUnlessOverridden(slices.Concat(listCephDelays(h, state.Shutdown), listDRBDDelays(h, state.Shutdown)))
}

func listCephDelays(h *HostRecord, verdict *api.ShutdownVerdict) (delays []api.ShutdownObstacle) {
	if len(h.CephDaemons) == 0 {
		return nil
	}

	for _, name := range h.CephDaemons {
		if !slices.Contains(verdict.CephDaemons, name) {
			id := finding.NewID(finding.CephDown, name)
			delays = append(delays, newDelay(id, "Ceph does not have "+name+" back", "start "+name))
		}
	}

	for _, o := range verdict.Obstacles {
		if delaysCephRecovery(o) {
			delays = append(delays, o)
		}
	}

	return delays
}

// delaysCephRecovery is false for what would only keep the host from going offline again.
func delaysCephRecovery(o api.ShutdownObstacle) bool {
	isUnnamed := o.ID == "" && o.Cause == api.NeededByStorage

	return isUnnamed || o.ID.Kind() == finding.CephRecovery || o.ID.Kind() == finding.CephUnanswered
}

func listDRBDDelays(h *HostRecord, verdict *api.ShutdownVerdict) (delays []api.ShutdownObstacle) {
	for _, name := range h.DRBDResources {
		if !slices.Contains(verdict.DRBDResources, name) {
			id := finding.NewID(finding.DRBDResync, name)
			text := "DRBD resource " + name + " is not in sync yet"
			delays = append(delays, newDelay(id, text, "see `drbdadm status` on "+h.Name))
		}
	}

	return delays
}

func newDelay(id finding.ID, text, remedy string) api.ShutdownObstacle {
	return api.ShutdownObstacle{
		ID:       id,
		Cause:    api.NeededByStorage,
		Risk:     api.ShutdownHarmful,
		Text:     text,
		Remedy:   remedy,
		AcceptIf: "it is to stay down",
	}
}
