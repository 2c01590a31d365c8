package rolling

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/internal/finding"
	"headroom/internal/reboot"
	"headroom/internal/rebootcheck"
)

func (c *Conductor) listOverrides() Overrides {
	return Overrides{
		Accepted: c.Accepted, IgnoresQuorum: c.IgnoresQuorum, IgnoresStorage: c.IgnoresStorage,
		HasCheck: c.Check != nil, Baseline: c.record.Baseline,
	}
}

// enforceVerdict fails for each obstacle that is neither harmless nor overridden.
func (c *Conductor) enforceVerdict(verdict api.ShutdownVerdict) error {
	c.baselineMu.Lock()
	defer c.baselineMu.Unlock()
	if !c.record.IsBaselineFinal {
		c.record.Baseline.Add(verdict)
	}

	return c.refuseUnlessOverridden(slices.DeleteFunc(slices.Clone(verdict.Obstacles), c.isHarmless))
}

// isHarmless is false for a degradation that is new since the start, which the run may have caused.
// An older agent, which gives no IDs, also calls Ceph degraded if it does not answer.
func (c *Conductor) isHarmless(o api.ShutdownObstacle) bool {
	isExpected := c.record.Baseline.has(o) || o.ID.Kind() == reboot.Quorum
	return o.Risk == api.ShutdownDegraded && isExpected && (o.ID != "" || o.Cause == api.NeededByQuorum)
}

func (c *Conductor) refuseUnlessOverridden(obstacles []api.ShutdownObstacle) error {
	overrides := c.listOverrides()
	var refusals []string
	for _, o := range obstacles {
		if overrides.Covers(o) {
			continue
		}
		refusal := overrides.DescribeRefusal(o)
		if o.Risk == api.ShutdownUnknown && o.AcceptIf == "" && !o.IsBlocking && !overrides.HasCheck {
			refusal += orAddCheck
		}
		refusals = append(refusals, refusal)
	}

	if len(refusals) == 0 {
		return nil
	}
	return errors.New(strings.Join(refusals, "; "))
}

const orAddCheck = ", or add --check with a command that tests the storage"

// listWarnings returns the obstacles with which the run goes on, although the operator has not named them.
func (c *Conductor) listWarnings(plan *api.DrainPlan) (warnings []string) {
	if c.isStorageUnchecked(plan) {
		return []string{olderAgentNote}
	}
	for _, o := range cmp.Or(plan.Shutdown, &api.ShutdownVerdict{}).Obstacles {
		if c.isHarmless(o) || o.ID.Kind() == reboot.Task {
			warnings = append(warnings, o.Text)
		}
		if o.ID.Kind() == reboot.Balancer && c.Before != nil {
			warnings = append(warnings, o.Text+", so --before must enable HA's maintenance mode")
		}
	}
	for _, sentence := range plan.WarnOfMemory() {
		warnings = append(warnings, strings.TrimSuffix(sentence, "."))
	}
	return warnings
}

// checkBeforeDrain fails if the host could not go offline even without its guests.
func (c *Conductor) checkBeforeDrain(ctx context.Context, h *HostRecord, plan *api.DrainPlan) error {
	if plan.Shutdown == nil {
		return refuseReboot(h, c.checkOlderAgent(ctx, h, plan.Quorum))
	}
	return refuseReboot(h, cmp.Or(c.enforceVerdict(plan.Shutdown.Without(api.NeededByGuests)), c.checkBalancer(plan.Shutdown)))
}

// checkBalancer fails if the run has no command that could close the host to the platform's own balancer.
func (c *Conductor) checkBalancer(verdict *api.ShutdownVerdict) error {
	for _, o := range verdict.Obstacles {
		if o.ID.Kind() == reboot.Balancer && c.Before == nil && !c.listOverrides().Covers(o) {
			return errors.New(o.Text + ": enable HA's maintenance mode with --before, and disable it with --after")
		}
	}
	return nil
}

// checkBeforeUpdate is the last check before the command that may reboot the host.
func (c *Conductor) checkBeforeUpdate(ctx context.Context, h *HostRecord) error {
	state, err := c.checkEmpty(ctx, h, (*api.Client).CheckShutdown)
	if err != nil {
		return err
	}
	if state.Shutdown == nil {
		return refuseReboot(h, c.checkOlderAgent(ctx, h, state.Quorum))
	}

	// A repeated update must not forget a daemon that its first attempt has stopped.
	h.CephDaemons = slices.Concat(h.CephDaemons, state.Shutdown.CephDaemons)
	slices.Sort(h.CephDaemons)
	h.CephDaemons = slices.Compact(h.CephDaemons)
	if err := c.enforceVerdict(*state.Shutdown); err != nil {
		return refuseReboot(h, err)
	}

	c.report(h.Name, rebootcheck.Verdict{}.Describe("it"))
	return nil
}

// refuseReboot puts the result of a check into the words of the other front ends.
func refuseReboot(h *HostRecord, cause error) error {
	if cause == nil {
		return nil
	}
	return errors.New(rebootcheck.Verdict{Refusals: []string{cause.Error()}}.Describe(h.Name))
}

// checkStorageRecovered keeps Options.After from removing noout, and the run from ending, before Ceph has the host back.
func (c *Conductor) checkStorageRecovered(ctx context.Context, h *HostRecord) error {
	if len(h.CephDaemons) == 0 {
		return nil
	}
	state, err := c.clientOf(h.Name).CheckShutdown(ctx)
	if err != nil || state.Shutdown == nil {
		return err
	}

	var obstacles []api.ShutdownObstacle
	for _, name := range h.CephDaemons {
		if !slices.Contains(state.Shutdown.CephDaemons, name) {
			obstacles = append(obstacles, api.ShutdownObstacle{
				ID: finding.NewID(reboot.CephDown, name), Cause: api.NeededByStorage, Risk: api.ShutdownHarmful,
				Text: "Ceph does not have " + name + " back", Remedy: "start " + name, AcceptIf: "it is to stay down",
			})
		}
	}
	for _, o := range state.Shutdown.Obstacles {
		if delaysRecovery(o) {
			obstacles = append(obstacles, o)
		}
	}
	return c.refuseUnlessOverridden(obstacles)
}

// delaysRecovery is false for what would only keep the host from going offline again.
func delaysRecovery(o api.ShutdownObstacle) bool {
	isFromOlderAgent := o.ID == "" && o.Cause == api.NeededByStorage
	return isFromOlderAgent || o.ID.Kind() == reboot.CephRecovery || o.ID.Kind() == reboot.CephUnanswered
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
		return fmt.Errorf("%s runs Ceph, and the agent of %s is too old to ask it: upgrade headroom there first%s", m.Name, h.Name, orAddCheck)
	})...)
}
