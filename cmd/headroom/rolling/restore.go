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
	"headroom/internal/shell"
)

// managerDelay is how long a manager may take to begin or end its maintenance mode.
const managerDelay = time.Minute

// restore ends the run's own drain of a host, and brings its VMs back.
func (c *Conductor) restore(ctx context.Context, h *HostRecord) error {
	if err := c.endUpgrade(ctx, h); err != nil {
		return err
	}
	client := c.clientOf(h.Name)
	err := c.await(ctx, h.Name, NotRecovered, func(ctx context.Context) error {
		status, err := client.Status(ctx)
		if err == nil {
			err = checkNoRebootPending(&status)
		}
		if err == nil && c.record.ownsDrain(&status.Drain) {
			_, err = client.SetDrain(ctx, false, "")
		}
		return err
	})
	if err != nil {
		return err
	}
	if err := c.undoPreparation(ctx, h); err != nil {
		return err
	}
	return c.returnVMs(ctx, h)
}

// undoPreparation undoes the changes of the built-in update, runs Options.After, and starts the guests of Options.Stop.
func (c *Conductor) undoPreparation(ctx context.Context, h *HostRecord) error {
	wasPrepared := c.After != nil || len(h.Changes) > 0
	if err := c.undoChanges(ctx, h); err != nil {
		return err
	}
	if err := c.runCommand(ctx, h, "--after", c.After); err != nil {
		return err
	}
	if wasPrepared {
		h.reopenedAt = time.Now()
	}
	return c.startGuests(ctx, h)
}

// returnVMs waits until each VM is back or stays away, and notes the latter.
func (c *Conductor) returnVMs(ctx context.Context, h *HostRecord) error {
	client := c.clientOf(h.Name)
	if h.SkipsReturns {
		c.report(h.Name, "bringing back the VMs that cannot stay away")
	} else {
		c.report(h.Name, "bringing its VMs back")
	}
	var progress Progress
	var askedAgent time.Time // its start: a restarted agent has forgotten the request
	return c.await(ctx, h.Name, Blocked, func(ctx context.Context) error {
		status, err := client.Status(ctx)
		if err != nil {
			return err
		}
		if status.Drain.Draining || status.State.Admission == api.AdmissionCordoned {
			h.Away = []string{"it is " + string(cmp.Or(status.State.Admission, api.AdmissionDraining))}
			return nil
		}
		if !askedAgent.Equal(status.Started) {
			if err := c.beginReturn(ctx, h); err != nil {
				return err
			}
			askedAgent = status.Started
		}
		state, err := client.Return(ctx)
		if err != nil {
			return err
		}
		h.Away, h.Settled = nil, nil
		sources := []*api.Client{client} // another VM may leave this host to free capacity
		for _, vm := range state.VMs {
			if vm.State == api.ReturnMoves {
				sources = append(sources, c.clientOf(vm.Host))
			}
			if vm.State == api.ReturnSkipped {
				h.Settled = append(h.Settled, vm.VM)
			} else if vm.State != api.ReturnDone && !slices.Contains(h.Deleted, vm.VM) {
				h.Away = append(h.Away, fmt.Sprintf("%s is on %s (%s)", vm.Name, vm.Host, cmp.Or(vm.Reason, string(vm.State))))
			}
		}
		switch {
		case !state.Running:
			return nil
		case len(h.Away) == 0:
			return errors.New("its VMs are being located")
		}
		err = fmt.Errorf("VMs away: %d; %s", len(h.Away), h.Away[0])
		if time.Since(h.reopenedAt) < managerDelay { // the reason may advise the command that the run has just given
			err = fmt.Errorf("VMs away: %d", len(h.Away))
		}
		if progress.HasAdvanced(ctx, len(h.Away), sources...) {
			return progressError{err}
		}
		return err
	})
}

// retryReturn first lets a manager work off its requests. HA may enter a maintenance mode that was ended a moment ago,
// and the host then refuses its own guests.
func (c *Conductor) retryReturn(ctx context.Context, h *HostRecord) error {
	sleep(ctx, time.Until(h.reopenedAt.Add(managerDelay)))

	return c.returnVMs(ctx, h)
}

func (c *Conductor) beginReturn(ctx context.Context, h *HostRecord) error {
	if err := c.refreshMembers(ctx); err != nil {
		return err
	}
	approval := api.ReturnApproval{DeleteSource: c.Drain.DeleteSource}
	// A host that is missed lists its VMs as advised, and tidyUp asks again.
	answering := slices.DeleteFunc(slices.Clone(c.members), func(m api.Member) bool { return !m.State.CanAnswer() })
	c.askEach(answering, func(_ api.Member, client *api.Client) error { return client.ApproveReturn(ctx, h.Name, approval) })
	_, err := c.clientOf(h.Name).BeginPartialReturn(ctx, api.ReturnRequest{BoundOnly: h.SkipsReturns, DrainedOnly: true})
	return err
}

// tidyUp retries what had to wait for the other hosts, and returns Result.Notes.
func (c *Conductor) tidyUp(ctx context.Context) []string {
	notes := []string{}
	for i := range c.record.Hosts {
		h := &c.record.Hosts[i]
		command := "`headroom undrain --return --on " + shell.Quote(h.Name) + "`"
		if h.isUnderWay() {
			notes = append(notes, fmt.Sprintf("%s was skipped while %s, and stays as it is: %s brings its VMs back", h.Name, h.Stage, command))
			if c.After != nil {
				notes = append(notes, "the command of --after is still to be run for "+h.Name)
			}
		}
		if !h.hasEnded() {
			h.Stage = api.StageSkipped
		} else if len(h.Away) > 0 && (slices.Contains(c.Skipped, h.Name) || c.retryReturn(ctx, h) != nil || len(h.Away) > 0) {
			notes = append(notes, fmt.Sprintf("not all VMs of %s have returned: %s; %s tries again", h.Name, strings.Join(h.Away, "; "), command))
		}
		notes = slices.Concat(notes, describeLeftovers(h), describeStoppedLeftovers(h), c.describeStrays(ctx, h))
	}
	notes = append(notes, c.adoptGuests(ctx)...)
	c.lease.update(func(run *api.Rolling) { run.Hosts = c.record.listStages() })
	for _, err := range c.askEach(c.listAwake(), func(m api.Member, client *api.Client) error { return retryDeletions(ctx, m.Name, client) }) {
		if err != nil {
			notes = append(notes, err.Error())
		}
	}
	for _, h := range c.record.Hosts {
		if !h.WasAsleep || c.isAsleep(&h) || slices.Contains(c.Skipped, h.Name) {
			continue
		}
		if _, err := c.clientOf(h.Name).OrderSleep(ctx, api.SleepRequest{}); err != nil {
			notes = append(notes, fmt.Sprintf("%s was asleep, and stays awake: %v", h.Name, err))
		}
	}
	return notes
}
