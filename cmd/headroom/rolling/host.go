package rolling

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
)

// maintainHost takes a host from its present stage to the end. An update without a known success is repeated.
func (c *Conductor) maintainHost(ctx context.Context, h *HostRecord) error {
	if h.Stage == api.StageUpdating {
		h.Stage = api.StageDraining
	}
	steps := map[api.RollingStage]func(context.Context, *HostRecord) (api.RollingStage, error){
		api.StagePending:    c.awaitDrainable,
		api.StageDraining:   c.drainAndUpdate,
		api.StageRecovering: c.awaitRecovery,
		api.StageReturning:  c.finishHost,
	}
	for !h.hasEnded() {
		step, isKnown := steps[h.Stage]
		if !isKnown {
			return fmt.Errorf("the stage %.40q is not known to this release", h.Stage)
		}
		next, err := step(ctx, h)
		if err != nil {
			return err
		}
		if err := c.setStage(h, next); err != nil {
			return err
		}
	}
	c.report(h.Name, string(h.Stage))
	return nil
}

// awaitDrainable waits until a host may be drained.
func (c *Conductor) awaitDrainable(ctx context.Context, h *HostRecord) (api.RollingStage, error) {
	c.report(h.Name, "checking")
	if err := c.checkWindow(time.Now(), &api.DrainPlan{}); err != nil {
		return "", err
	}
	if err := c.wake(ctx, h); err != nil {
		return "", err
	}
	if isNeeded, _, err := c.askIfNeeded(ctx, h); err != nil || !isNeeded {
		return api.StageSkipped, err
	}
	var blockedSince time.Time
	return api.StageDraining, c.await(ctx, h.Name, Blocked, func(ctx context.Context) error {
		if err := c.checkWindow(time.Now(), &api.DrainPlan{}); err != nil {
			return err
		}
		if err := c.checkGates(ctx, h); err != nil {
			return err
		}
		plan, err := c.previewHost(ctx, h, time.Time{})
		if err != nil {
			return err
		}
		if err := c.checkBeforeDrain(ctx, h, &plan); err != nil {
			return err
		}
		staying, err := c.listStaying(ctx, h, &plan)
		if err != nil {
			return err
		}
		if obstacles := c.listInexcusable(ctx, h, &plan); len(obstacles) > 0 {
			return errors.New(strings.Join(obstacles, "; "))
		}
		if obstacles := listObstacles(&plan); len(obstacles) > 0 {
			// Before may stop the staying VMs. So it must not hear of one that only waits for the last host to settle.
			blockedSince = cmp.Or(blockedSince, time.Now())
			isNew := slices.ContainsFunc(staying, func(name string) bool { return !slices.Contains(h.Staying, name) })
			if mayPass(&plan) || isNew && time.Since(blockedSince) < min(settleTime, c.Timeout/2) {
				return errors.New(strings.Join(obstacles, "; "))
			}
		}
		for _, warning := range c.listWarnings(&plan) {
			c.report(h.Name, warning)
		}
		c.reportGuestWarnings(h, &plan)
		h.Staying = staying
		return c.checkWindow(time.Now(), &plan)
	})
}

func (c *Conductor) reportGuestWarnings(h *HostRecord, plan *api.DrainPlan) {
	for _, migration := range plan.Moves {
		if migration.BackupLoss != "" {
			c.report(h.Name, "until "+migration.Name+" returns: "+migration.BackupLoss)
		}
		if migration.NoReturn != "" {
			c.report(h.Name, migration.Name+" will not return: "+migration.NoReturn)
		}
	}
}

func (c *Conductor) wake(ctx context.Context, h *HostRecord) error {
	return c.await(ctx, h.Name, NotRecovered, func(ctx context.Context) error {
		status, statusErr := c.clientOf(h.Name).Status(ctx)
		if statusErr == nil && !status.Drain.ForSleep {
			return nil
		}
		if err := c.refreshMembers(ctx); err != nil {
			return err
		}
		waker := c.clientOf(h.Name) // it is on its way to sleep
		if statusErr != nil {
			if !c.isAsleep(h) {
				return statusErr
			}
			waker, h.WasAsleep = c.Client, true
		}
		isWaking := slices.ContainsFunc(c.members, func(m api.Member) bool { return m.ID == h.ID && m.State.Presence == api.PresenceWaking })
		if !isWaking {
			if _, err := waker.WakeHost(ctx, h.ID); err != nil {
				return err
			}
		}
		return errors.New("it is waking up")
	})
}

// askIfNeeded also returns the plan of the built-in update.
func (c *Conductor) askIfNeeded(ctx context.Context, h *HostRecord) (isNeeded bool, update updatePlan, err error) {
	isNeeded = true
	if c.IsNeeded != nil {
		err = c.runCommand(ctx, h, "--if", func(ctx context.Context, host Target) (err error) {
			isNeeded, err = c.IsNeeded(ctx, host)
			return err
		})
	}
	if err != nil || !isNeeded || !c.UsesApt {
		return isNeeded, updatePlan{}, err
	}
	update, err = c.planUpdate(ctx, h)
	return update.commands != nil, update, stopForApt(h, err)
}

func (c *Conductor) runCommand(ctx context.Context, h *HostRecord, flag string, command Command) error {
	if command == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	err := command(ctx, h.target())
	switch {
	case ctx.Err() != nil:
		return newStop(CommandFailed, "the command of %s did not end within %s, and may still run on %s", flag, c.Timeout, h.Name)
	case err != nil:
		return newStop(CommandFailed, "the command of %s failed for %s: %v", flag, h.Name, err)
	}
	return nil
}

func (c *Conductor) drainAndUpdate(ctx context.Context, h *HostRecord) (api.RollingStage, error) {
	if err := c.drain(ctx, h); err != nil {
		return "", err
	}
	// The drain may have taken long, and an operator may have started a VM since it ended.
	census := c.newCensus(h, h.Staying)
	err := c.await(ctx, h.Name, Blocked, func(ctx context.Context) error {
		if err := c.checkGatesAndVMs(ctx, h, census); err != nil {
			return err
		}
		status, err := c.clientOf(h.Name).Status(ctx)
		if err != nil {
			return err
		}
		h.BootID = status.BootID
		return c.checkBeforeUpdate(ctx, h)
	})
	if err != nil {
		return "", err
	}
	c.record.IsBaselineFinal = true // a run that an earlier release has begun had no baseline
	h.UpdatedAt, h.Reboot, h.ExpectsNoReboot = time.Now(), "", !c.Reboots
	if err := c.setStage(h, api.StageUpdating); err != nil {
		return "", err
	}
	c.report(h.Name, "empty; running the command")
	return api.StageRecovering, c.updateHost(ctx, h)
}

// checkGatesAndVMs names a lost VM rather than the alarm that it has raised.
func (c *Conductor) checkGatesAndVMs(ctx context.Context, h *HostRecord, census *census) error {
	obstacle := c.checkGates(ctx, h)
	if isStop(obstacle) {
		return obstacle
	}
	return cmp.Or(census.checkVMsRun(ctx), obstacle)
}

func (c *Conductor) awaitRecovery(ctx context.Context, h *HostRecord) (api.RollingStage, error) {
	if err := c.awaitReboot(ctx, h); err != nil {
		return "", err
	}
	h.hasSettled = true
	err := c.await(ctx, h.Name, Blocked, func(ctx context.Context) error {
		if err := c.checkStorageRecovered(ctx, h); err != nil {
			return err
		}
		return c.checkGates(ctx, h)
	})
	if err != nil {
		return "", err
	}
	if h.UpdatedAt.After(c.startedAt) { // else the time includes an interruption
		c.record.LongestUpdate = max(c.record.LongestUpdate, time.Since(h.UpdatedAt))
	}
	return api.StageReturning, nil
}

// finishHost brings the VMs back, and accounts for all of them.
func (c *Conductor) finishHost(ctx context.Context, h *HostRecord) (api.RollingStage, error) {
	h.SkipsReturns = c.Drain.NoReturn
	if err := c.restore(ctx, h); err != nil {
		return "", err
	}
	if len(h.Away) > 0 {
		sleep(ctx, listingDelay) // a VM that has died in its return may still be listed
	}
	if c.After != nil || c.UsesApt {
		c.awaitOtherReturns(ctx, h)
	}
	return api.StageDone, c.await(ctx, h.Name, Blocked, c.newCensus(h, nil).checkVMsRun)
}

// awaitOtherReturns gives the VMs time that Options.After brings back, as HA does. Otherwise the next drain would move them on.
func (c *Conductor) awaitOtherReturns(ctx context.Context, h *HostRecord) {
	var progress Progress
	changedAt := time.Now()
	_ = c.await(ctx, h.Name, Blocked, func(ctx context.Context) error { // they may also run elsewhere
		running, _ := listRunningVMs(ctx, c.clientOf(h.Name)) // without a list, all are away
		away := slices.DeleteFunc(c.record.listResidents(h), func(vm VMRecord) bool {
			isNamedByReturn := len(h.Away) > 0 && !vm.isIn(h.Staying)
			return vm.isAmong(running) || vm.matchesAny(c.AllowedStopped) || isNamedByReturn || vm.isIn(h.Settled)
		})
		h.Strays = away
		if progress.HasAdvanced(ctx, len(away)) {
			changedAt = time.Now()
		}
		if len(away) == 0 || time.Since(changedAt) > settleTime {
			return nil
		}
		return fmt.Errorf("%s has not come back yet", away[0].Name)
	})
}
