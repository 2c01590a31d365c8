package rolling

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/internal/names"
)

// drain runs Options.Before, and empties the host.
func (c *Conductor) drain(ctx context.Context, h *HostRecord) error {
	client := c.clientOf(h.Name)
	c.report(h.Name, "draining")
	var status api.Status
	err := c.await(ctx, h.Name, NotRecovered, func(ctx context.Context) (err error) {
		if status, err = client.Status(ctx); err != nil {
			return err
		}
		return cmp.Or(c.checkHost(h, &status), c.recordVMs(ctx, h))
	})
	if err != nil {
		return err
	}
	if c.preparesHosts() || len(c.Stop) > 0 {
		if err := c.prepareHost(ctx, h, c.record.ownsDrain(&status.Drain)); err != nil {
			return err
		}
	}
	if err := c.requestDrain(ctx, h); err != nil {
		return err
	}
	if err := c.awaitEmpty(ctx, h); err != nil {
		return err
	}
	if c.Drain.DeleteSource { // they need all hosts, and free the paths to which the disks return
		_, _ = AwaitDeletions(ctx, client, "") // tidyUp retries and reports them
	}
	return nil
}

// prepareHost runs Options.Before. Where that could set off an HA manager, it drains the host first.
func (c *Conductor) prepareHost(ctx context.Context, h *HostRecord, wasDrained bool) error {
	drainsFirst := false
	err := c.await(ctx, h.Name, NotRecovered, func(ctx context.Context) error {
		plan, err := c.previewDrain(ctx, h, c.Drain)
		drainsFirst = plan.HA != nil
		return err
	})
	if err == nil && drainsFirst {
		err = c.drainAndStop(ctx, h)
	}
	if err != nil {
		return err
	}
	if err := c.runCommand(ctx, h, "--before", c.Before); err != nil {
		return err
	}
	if !drainsFirst && len(h.toStop) > 0 {
		drainsFirst = true
		if err := c.drainAndStop(ctx, h); err != nil {
			return err
		}
	}
	if err := c.prepareForUpdate(ctx, h); err != nil {
		return err
	}
	if wasDrained || !h.UpdatedAt.IsZero() {
		return nil
	}
	if err := c.awaitPrepared(ctx, h); err != nil {
		return c.undoBefore(ctx, h, asStop(ctx, err), drainsFirst)
	}
	return nil
}

// drainAndStop lets the drain move all that it can, and then shuts down the guests of Options.Stop.
func (c *Conductor) drainAndStop(ctx context.Context, h *HostRecord) error {
	if err := c.requestDrain(ctx, h); err != nil {
		return err
	}
	if err := c.awaitHandover(ctx, h); err != nil {
		return err
	}
	return c.stopGuests(ctx, h)
}

// awaitPrepared repeats the dry run after Options.Before. That may take effect later, as HA's maintenance mode does.
func (c *Conductor) awaitPrepared(ctx context.Context, h *HostRecord) error {
	var progress Progress
	changedAt := time.Now()
	return c.await(ctx, h.Name, Blocked, func(ctx context.Context) error {
		plan, err := c.previewHost(ctx, h, time.Time{})
		obstacles := listObstacles(&plan)
		if err != nil || len(obstacles) == 0 {
			return err
		}
		obstacle := errors.New(strings.Join(obstacles, "; "))
		switch {
		case progress.HasAdvanced(ctx, len(plan.Moves)+len(listRunning(plan.Others)), c.clientOf(h.Name)):
			changedAt = time.Now()
			return progressError{obstacle}
		case mayPass(&plan):
			changedAt = time.Now()
		case time.Since(changedAt) > settleTime && c.Before == nil:
			return newStop(Blocked, "%v", obstacle)
		case time.Since(changedAt) > settleTime:
			return newStop(Blocked, "even after --before, %v (that command may stop the VMs in HEADROOM_STAYING_VMS)", obstacle)
		}
		return obstacle
	})
}

// undoBefore runs Options.After for a host that will not be updated, and returns why the run stops.
func (c *Conductor) undoBefore(ctx context.Context, h *HostRecord, stop *StopError, isDrained bool) error {
	if ctx.Err() != nil {
		return stop
	}
	var err error
	if isDrained {
		err = c.restore(ctx, h)
	} else {
		err = c.undoPreparation(ctx, h)
	}
	if err != nil {
		failure := asStop(ctx, err)
		return newStop(failure.Cause, "%s; then %s", stop.Reason, failure.Reason)
	}
	if err := c.await(ctx, h.Name, Blocked, c.newCensus(h, nil).checkVMsRun); err != nil {
		return err
	}
	return cmp.Or[error](c.setStage(h, api.StagePending), stop)
}

func (c *Conductor) requestDrain(ctx context.Context, h *HostRecord) error {
	client := c.clientOf(h.Name)
	request := c.Drain
	request.Reason = reasonPrefix + c.record.ID
	return c.await(ctx, h.Name, NotRecovered, func(ctx context.Context) error {
		status, err := client.Status(ctx)
		if err != nil {
			return err
		}
		if err := c.checkHost(h, &status); err != nil {
			return err
		}
		_, err = client.OrderDrain(ctx, request)
		if errors.Is(err, api.ErrInvalid) {
			return newStop(Blocked, "%v", err)
		}
		return err
	})
}

func (c *Conductor) awaitEmpty(ctx context.Context, h *HostRecord) error {
	var progress Progress
	return c.await(ctx, h.Name, Blocked, func(ctx context.Context) error {
		d, err := c.checkEmpty(ctx, h, (*api.Client).Drain)
		left := d.VMs + d.OfflineGuests + len(listRunning(d.Others))
		if err != nil && !isStop(err) && progress.HasAdvanced(ctx, left, c.clientOf(h.Name)) {
			return progressError{err}
		}
		return err
	})
}

// drainReader is a method of api.Client that returns the state of a drain.
type drainReader func(*api.Client, context.Context) (api.Drain, error)

// checkEmpty fails unless the run's own drain has emptied the host.
func (c *Conductor) checkEmpty(ctx context.Context, h *HostRecord, readDrain drainReader) (api.Drain, error) {
	if err := c.recordVMs(ctx, h); err != nil {
		return api.Drain{}, err
	}
	d, err := readDrain(c.clientOf(h.Name), ctx)
	switch {
	case err != nil:
		return d, err
	case !c.record.ownsDrain(&d):
		return d, newStop(Blocked, "somebody has ended or replaced its drain")
	case d.LostVMs != "":
		return d, newStop(LostVM, "the drain has lost %s", d.LostVMs)
	case d.Done():
		return d, nil
	case d.AwaitedHosts != "":
		return d, fmt.Errorf("the quorum needs %s to wake", d.AwaitedHosts)
	case d.VMs == 0 && len(listRunning(d.Others)) > 0:
		return d, fmt.Errorf("a drain does not move %s", names.ListFew(listRunning(d.Others)))
	case d.Outgoing > 0 || d.Note == "":
		return d, fmt.Errorf("guests left: %d, migrating: %d", d.VMs+d.OfflineGuests, d.Outgoing)
	}
	return d, fmt.Errorf("guests left: %d: %s", d.VMs+d.OfflineGuests, d.Note)
}

func listRunning(others *api.OtherGuests) (running []string) {
	for i := 0; others != nil && i < len(others.Running); i++ {
		running = append(running, others.Running[i].Name)
	}
	return running
}
