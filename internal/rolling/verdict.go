package rolling

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/agent/names"
)

// ListIgnored returns the causes of the obstacles that --ignore-quorum and --ignore-storage override.
func ListIgnored(ignoresQuorum, ignoresStorage bool) (causes []api.ShutdownCause) {
	if ignoresQuorum {
		causes = append(causes, api.NeededByQuorum)
	}
	if ignoresStorage {
		causes = append(causes, api.NeededByStorage)
	}
	return causes
}

// DescribeRefusal returns an obstacle with its remedy, and with the flag that overrides it.
func DescribeRefusal(o api.ShutdownObstacle) string {
	switch {
	case o.Cause == api.NeededByQuorum:
		return o.String() + ", or add --ignore-quorum if you know that the cluster can do without it"
	case o.Cause != api.NeededByStorage:
		return o.String()
	case o.Risk == api.ShutdownUnknown:
		return o.String() + "; to go on as it is, add --check with a command that tests the storage, or --ignore-storage"
	}
	return o.String() + ", or add --ignore-storage to accept that guests' I/O may hang"
}

// enforceVerdict fails for each obstacle that the operator has not overridden. Options.Check only answers for what is unknown.
func (c *Conductor) enforceVerdict(verdict api.ShutdownVerdict) error {
	var refusals []string
	for _, o := range verdict.Without(ListIgnored(c.IgnoresQuorum, c.IgnoresStorage)...).Obstacles {
		if o.Risk != api.ShutdownUnknown || c.Check == nil {
			refusals = append(refusals, DescribeRefusal(o))
		}
	}
	if len(refusals) == 0 {
		return nil
	}
	return errors.New(strings.Join(refusals, "; "))
}

// checkBeforeDrain fails if the host could not go offline even without its guests.
func (c *Conductor) checkBeforeDrain(ctx context.Context, h *HostRecord, plan *api.DrainPlan) error {
	if plan.Shutdown == nil {
		return c.checkOlderAgent(ctx, h, plan.Quorum)
	}
	return c.enforceVerdict(plan.Shutdown.Without(api.NeededByGuests))
}

// checkBeforeUpdate is the last check before the command that may reboot the host.
func (c *Conductor) checkBeforeUpdate(ctx context.Context, h *HostRecord) error {
	state, err := c.checkEmpty(ctx, h, (*api.Client).CheckShutdown)
	if err != nil {
		return err
	}
	if state.Shutdown == nil {
		return c.checkOlderAgent(ctx, h, state.Quorum)
	}
	h.CephDaemons = state.Shutdown.CephDaemons
	return c.enforceVerdict(*state.Shutdown)
}

// checkStorageRecovered keeps Options.After from removing noout, and the run from ending, before Ceph has the host back.
func (c *Conductor) checkStorageRecovered(ctx context.Context, h *HostRecord) error {
	if c.IgnoresStorage || len(h.CephDaemons) == 0 {
		return nil
	}
	state, err := c.clientOf(h.Name).CheckShutdown(ctx)
	if err != nil || state.Shutdown == nil {
		return err
	}
	if err := c.enforceVerdict(state.Shutdown.Without(api.NeededByGuests, api.NeededByQuorum)); err != nil {
		return err
	}
	isBack := func(name string) bool { return slices.Contains(state.Shutdown.CephDaemons, name) }
	if missing := slices.DeleteFunc(slices.Clone(h.CephDaemons), isBack); len(missing) > 0 {
		return fmt.Errorf("its Ceph daemons are not back: start %s, or add --ignore-storage", names.ListFew(missing))
	}
	return nil
}

// olderAgentNote is shown for a host whose agent gives no verdict.
const olderAgentNote = "its agent is too old to check the storage that it may serve: use --check if it does"

func (c *Conductor) isStorageUnchecked(plan *api.DrainPlan) bool {
	return plan.Shutdown == nil && c.Check == nil && !c.IgnoresStorage
}

// checkOlderAgent substitutes for a missing verdict. If the agent does not even count votes, each host has one.
func (c *Conductor) checkOlderAgent(ctx context.Context, h *HostRecord, check api.QuorumCheck) error {
	if !check.Checked && len(c.members) > 1 && 2*(len(c.listAwake())-1) <= len(c.members) {
		status, err := c.clientOf(h.Name).Status(ctx)
		if err != nil {
			return err
		}
		if c.HasQuorum != nil && c.HasQuorum(status.Hypervisor.Driver) {
			check.Risk = "its agent is too old to count the votes of the quorum, and the other hosts are no majority"
		}
	}
	if err := c.enforceVerdict(check.AsVerdict()); err != nil {
		return err
	}
	return c.checkNoPeerRunsCeph(ctx, h)
}

// checkNoPeerRunsCeph assumes that a host with an older agent is part of Ceph if one of its peers is.
func (c *Conductor) checkNoPeerRunsCeph(ctx context.Context, h *HostRecord) error {
	if c.Check != nil || c.IgnoresStorage {
		return nil
	}
	peers := slices.DeleteFunc(c.listAwake(), func(m api.Member) bool { return m.Name == h.Name })
	return cmp.Or(c.askEach(peers, func(m api.Member, client *api.Client) error {
		state, err := client.CheckShutdown(ctx)
		if err != nil || state.Shutdown == nil || len(state.Shutdown.CephDaemons) == 0 {
			return nil // the gates name a host that does not answer
		}
		return errors.New(DescribeRefusal(api.ShutdownObstacle{Cause: api.NeededByStorage, Risk: api.ShutdownUnknown,
			Text: m.Name + " runs Ceph, and the agent of " + h.Name + " is too old to ask it", Remedy: "upgrade headroom there first"}))
	})...)
}
