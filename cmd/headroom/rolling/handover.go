package rolling

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"headroom/agent/api"
)

// Options.Before may enable the maintenance mode of an HA manager, which then moves its guests without any check.
// So a host with such guests is drained first, and the command runs only if what is left can land safely.

// listInexcusable returns the obstacles of a drain that Options.Before must not be asked to remove.
func (c *Conductor) listInexcusable(ctx context.Context, h *HostRecord, plan *api.DrainPlan) []string {
	obstacles := listObstacles(plan)
	switch {
	case !c.preparesHosts():
		return obstacles
	case plan.HA != nil && len(plan.HA.Obstacles) > 0:
		return slices.Concat(plan.HA.Obstacles, obstacles)
	case slices.ContainsFunc(plan.Moves, func(m api.DrainMove) bool { return m.LacksCapacity }):
		return obstacles
	case c.Before == nil && (plan.HA == nil || !plan.HA.Fits): // nothing else stops a guest
		return obstacles
	}
	return nil
}

// HasDrainedAllItCan reports whether the dry run of a drain under way, with no migration running, has only guests that stay.
func HasDrainedAllItCan(plan *api.DrainPlan) bool {
	return !slices.ContainsFunc(plan.Moves, func(m api.DrainMove) bool { return m.To != "" || isWaiting(m) })
}

// awaitHandover waits until the drain has moved all that it can, and the rest may be left to Options.Before.
func (c *Conductor) awaitHandover(ctx context.Context, h *HostRecord) error {
	var progress Progress
	return c.await(ctx, h.Name, Blocked, func(ctx context.Context) error {
		state, err := c.checkEmpty(ctx, h, (*api.Client).Drain)
		if err == nil || isStop(err) {
			return err
		}
		if state.Known && state.Outgoing+state.Arriving == 0 {
			err = c.checkHandover(ctx, h, err)
		}
		if err != nil && !isStop(err) && progress.HasAdvanced(ctx, state.VMs+state.OfflineGuests, c.clientOf(h.Name)) {
			return progressError{err}
		}
		return err
	})
}

// checkHandover returns notEmpty while the drain still has work.
func (c *Conductor) checkHandover(ctx context.Context, h *HostRecord, notEmpty error) error {
	plan, err := c.previewDrain(ctx, h, c.Drain)
	if err != nil {
		return err
	}
	state, err := c.clientOf(h.Name).Drain(ctx) // a dry run omits a migration that has just begun
	if err != nil || state.Outgoing > 0 || !HasDrainedAllItCan(&plan) {
		return notEmpty
	}
	if obstacles := c.listInexcusable(ctx, h, &plan); len(obstacles) > 0 {
		return errors.New(strings.Join(obstacles, "; "))
	}
	for _, sentence := range plan.HA.Explain() {
		c.report(h.Name, sentence)
	}
	return nil
}

// describeStrays names the guests of a host that Options.After has not brought back, and that are still away.
func (c *Conductor) describeStrays(ctx context.Context, h *HostRecord) (notes []string) {
	if len(h.Strays) == 0 {
		return nil
	}
	hostOf := map[VMRecord]string{}
	for _, m := range c.listAwake() {
		running, _ := listRunningVMs(ctx, c.clientOf(m.Name)) // its guests are named without their host
		for _, vm := range h.Strays {
			if vm.isAmong(running) {
				hostOf[vm] = m.Name
			}
		}
	}
	for _, vm := range h.Strays {
		switch host := hostOf[vm]; host {
		case h.Name:
		case "":
			notes = append(notes, fmt.Sprintf("%s has not returned to %s", vm.Name, h.Name))
		default:
			notes = append(notes, fmt.Sprintf("%s has not returned to %s, and runs on %s: "+
				"headroom returns only the guests that it has moved, and HA only those with failback", vm.Name, h.Name, host))
		}
	}
	return notes
}
