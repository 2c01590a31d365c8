package rolling

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/cmd/headroom/actions"
	"headroom/internal/finding"
)

func (c *Conductor) listOverrides() Overrides {
	return Overrides{
		Accepted: c.Accepted, IgnoresQuorum: c.IgnoresQuorum, IgnoresStorage: c.IgnoresStorage,
		Baseline: c.record.Baseline,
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
func (c *Conductor) isHarmless(o api.ShutdownObstacle) bool {
	isExpected := c.record.Baseline.has(o) || o.ID.Kind() == finding.Quorum
	return o.Risk == api.ShutdownDegraded && isExpected && (o.ID != "" || o.Cause == api.NeededByQuorum)
}

func (c *Conductor) refuseUnlessOverridden(obstacles []api.ShutdownObstacle) error {
	overrides := c.listOverrides()
	var refusals []string
	for _, o := range obstacles {
		if !overrides.Covers(o) {
			refusals = append(refusals, overrides.DescribeRefusal(o))
		}
	}

	if len(refusals) == 0 {
		return nil
	}
	return errors.New(strings.Join(refusals, "; "))
}

// listWarnings returns the obstacles with which the run goes on, although the operator has not named them.
func (c *Conductor) listWarnings(plan *api.DrainPlan) (warnings []string) {
	for _, o := range cmp.Or(plan.Shutdown, &api.ShutdownVerdict{}).Obstacles {
		if c.isHarmless(o) || o.ID.Kind() == finding.Task {
			warnings = append(warnings, o.Text)
		}
		if o.ID.Kind() == finding.UnlistedVM && c.Before != nil && !c.listOverrides().Covers(o) {
			warnings = append(warnings, o.Text+", so --before must shut it down")
		}
		if o.ID.Kind() == finding.Balancer && c.Before != nil && !c.UsesApt {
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
		return refuseReboot(h, errors.New("its agent gives no verdict"))
	}
	withoutGuests := plan.Shutdown.Without(api.NeededByGuests)
	return refuseReboot(h, cmp.Or(c.enforceVerdict(withoutGuests), c.checkUnlistedVMs(plan.Shutdown), c.checkBalancer(plan.Shutdown)))
}

// checkUnlistedVMs fails if the host runs a VM that its drain cannot move, and no command of the run could stop.
func (c *Conductor) checkUnlistedVMs(verdict *api.ShutdownVerdict) error {
	if c.Before != nil {
		return nil
	}

	isOther := func(o api.ShutdownObstacle) bool { return o.ID.Kind() != finding.UnlistedVM }
	return c.refuseUnlessOverridden(slices.DeleteFunc(slices.Clone(verdict.Obstacles), isOther))
}

// checkBalancer fails if the run has no command that could close the host to the platform's own balancer.
func (c *Conductor) checkBalancer(verdict *api.ShutdownVerdict) error {
	for _, o := range verdict.Obstacles {
		if o.ID.Kind() == finding.Balancer && !c.preparesHosts() && !c.listOverrides().Covers(o) {
			return errors.New(o.Text + ": use --apt, or enable HA's maintenance mode with --before, and disable it with --after")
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
		return refuseReboot(h, errors.New("its agent gives no verdict"))
	}

	h.noteStorage(state.Shutdown)
	if err := c.enforceVerdict(*state.Shutdown); err != nil {
		return refuseReboot(h, err)
	}

	c.report(h.Name, actions.RebootVerdict{}.Describe("it"))
	return nil
}

// refuseReboot puts the result of a check into the words of the other front ends.
func refuseReboot(h *HostRecord, cause error) error {
	if cause == nil {
		return nil
	}
	return errors.New(actions.RebootVerdict{Refusals: []string{cause.Error()}}.Describe(h.Name))
}
