package rolling

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/names"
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
		api.StageReturning: func(ctx context.Context, h *HostRecord) (api.RollingStage, error) {
			return api.StageDone, c.restore(ctx, h)
		},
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
	if err := c.checkWindow(time.Now(), 0); err != nil {
		return "", err
	}
	if err := c.wake(ctx, h); err != nil {
		return "", err
	}
	if isNeeded, err := c.askIfNeeded(ctx, h); err != nil || !isNeeded {
		return api.StageSkipped, err
	}
	return api.StageDraining, c.await(ctx, h.Name, Blocked, func(ctx context.Context) error {
		if err := c.checkGates(ctx, h); err != nil {
			return err
		}
		plan, err := c.previewHost(ctx, h, time.Time{})
		if err != nil {
			return err
		}
		if obstacles := listObstacles(&plan); len(obstacles) > 0 && c.Before == nil { // else that command may remove them
			return errors.New(obstacles[0])
		}
		return c.checkWindow(time.Now(), plan.TakesS)
	})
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

func (c *Conductor) askIfNeeded(ctx context.Context, h *HostRecord) (isNeeded bool, _ error) {
	if c.IsNeeded == nil {
		return true, nil
	}
	err := c.runCommand(ctx, h, "--if", func(ctx context.Context, host Target) (err error) {
		isNeeded, err = c.IsNeeded(ctx, host)
		return err
	})
	return isNeeded, err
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
	if err := c.beginDrain(ctx, h); err != nil {
		return "", err
	}
	if err := c.await(ctx, h.Name, Blocked, func(ctx context.Context) error { return c.checkEmpty(ctx, h) }); err != nil {
		return "", err
	}
	if c.Drain.DeleteSource { // they need all hosts, and free the paths to which the disks return
		_, _ = AwaitDeletions(ctx, c.clientOf(h.Name), "") // tidyUp retries and reports them
	}
	// The drain may have taken long, and an operator may have started a VM since it ended.
	err := c.await(ctx, h.Name, Blocked, func(ctx context.Context) error {
		if err := c.checkGates(ctx, h); err != nil {
			return err
		}
		status, err := c.clientOf(h.Name).Status(ctx)
		if err != nil {
			return err
		}
		h.BootID = status.BootID
		return c.checkEmpty(ctx, h)
	})
	if err != nil {
		return "", err
	}
	h.UpdatedAt = time.Now()
	if err := c.setStage(h, api.StageUpdating); err != nil {
		return "", err
	}
	c.report(h.Name, "empty; running the command")
	return api.StageRecovering, c.runCommand(ctx, h, "--exec", c.Update)
}

func (c *Conductor) beginDrain(ctx context.Context, h *HostRecord) error {
	client := c.clientOf(h.Name)
	request := c.Drain
	request.Reason = reasonPrefix + c.record.ID
	hasRunBefore := false
	c.report(h.Name, "draining")
	return c.await(ctx, h.Name, NotRecovered, func(ctx context.Context) error {
		status, err := client.Status(ctx)
		if err != nil {
			return err
		}
		if err := c.checkHost(h, &status); err != nil {
			return err
		}
		if !hasRunBefore {
			if err := c.runCommand(ctx, h, "--before", c.Before); err != nil {
				return err
			}
			hasRunBefore = true
		}
		_, err = client.OrderDrain(ctx, request)
		if errors.Is(err, api.ErrInvalid) && request.DeleteSource {
			c.report(h.Name, "its agent is too old for --delete-source")
			request.DeleteSource = false
			_, err = client.OrderDrain(ctx, request)
		}
		if errors.Is(err, api.ErrInvalid) {
			return newStop(Blocked, "%v", err)
		}
		return err
	})
}

// checkEmpty returns nil if the run's own drain has emptied the host.
func (c *Conductor) checkEmpty(ctx context.Context, h *HostRecord) error {
	d, err := c.clientOf(h.Name).Drain(ctx)
	switch {
	case err != nil:
		return err
	case !c.record.ownsDrain(&d):
		return newStop(Blocked, "somebody has ended or replaced its drain")
	case d.Done():
		return nil
	case d.AwaitedHosts != "":
		return fmt.Errorf("the quorum needs %s to wake", d.AwaitedHosts)
	case d.VMs == 0 && len(listRunning(d.Others)) > 0:
		return fmt.Errorf("a drain does not move %s", names.ListFew(listRunning(d.Others)))
	case d.Outgoing > 0 || d.Note == "":
		return fmt.Errorf("guests left: %d, migrating: %d", d.VMs+d.OfflineGuests, d.Outgoing)
	}
	return fmt.Errorf("guests left: %d: %s", d.VMs+d.OfflineGuests, d.Note)
}

func listRunning(others *api.OtherGuests) (running []string) {
	for i := 0; others != nil && i < len(others.Running); i++ {
		running = append(running, others.Running[i].Name)
	}
	return running
}

func (c *Conductor) awaitRecovery(ctx context.Context, h *HostRecord) (api.RollingStage, error) {
	waitsSince := time.Now()
	err := c.await(ctx, h.Name, NotRecovered, func(ctx context.Context) error {
		status, err := c.clientOf(h.Name).Status(ctx)
		if err != nil {
			return fmt.Errorf("its agent does not answer: %w", err)
		}
		if c.Reboots && !hasRebooted(h, &status, time.Since(h.UpdatedAt), time.Since(waitsSince)) {
			return errors.New("it has not rebooted yet (a command that does not reboot needs --no-reboot)")
		}
		if c.Reboots && status.BootID == "" {
			c.report(h.Name, "its agent has restarted, and is too old to prove a reboot")
		}
		return nil
	})
	if err != nil {
		return "", err
	}
	c.report(h.Name, "back; checking the cluster")
	if err := c.await(ctx, h.Name, Blocked, func(ctx context.Context) error { return c.checkGates(ctx, h) }); err != nil {
		return "", err
	}
	if h.UpdatedAt.After(c.startedAt) { // else the time includes an interruption
		c.record.LongestUpdate = max(c.record.LongestUpdate, time.Since(h.UpdatedAt))
	}
	return api.StageReturning, nil
}

// awaitScheduledReboot keeps an abort from returning VMs to a host that is about to reboot.
func (c *Conductor) awaitScheduledReboot(ctx context.Context, h *HostRecord) error {
	if !c.Reboots || h.UpdatedAt.IsZero() || h.Stage == api.StageReturning {
		return nil
	}
	return c.await(ctx, h.Name, NotRecovered, func(ctx context.Context) error {
		status, err := c.clientOf(h.Name).Status(ctx)
		waited := time.Since(c.startedAt)
		if err != nil || waited >= rebootGrace || hasRebooted(h, &status, time.Since(h.UpdatedAt), waited) {
			return err
		}
		return fmt.Errorf("the command may have scheduled a reboot (--no-reboot skips this wait of %s)", rebootGrace)
	})
}

// rebootGrace is how long a host is given to begin its reboot.
const rebootGrace = 2 * time.Minute

// hasRebooted judges by the best evidence. An upgrade restarts the agent before the reboot, so that alone proves nothing.
func hasRebooted(h *HostRecord, now *api.Status, sinceStart, sinceEnd time.Duration) bool {
	switch {
	case h.BootID != "" && now.BootID != "":
		return h.BootID != now.BootID
	case now.HostUptimeS > 0:
		return now.HostUptimeS < sinceStart.Seconds()
	}
	return now.UptimeS < sinceStart.Seconds() && sinceEnd >= rebootGrace
}
