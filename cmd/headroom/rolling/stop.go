package rolling

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/internal/guestcmd"
	"headroom/internal/names"
)

// This file has the steps of Options.Stop. A guest is in the record before the first command that concerns it, and
// leaves it once it is as before. So a run starts only its own guests, also after an interruption.

// shutdownTime is how long the guests of a host have to shut down, if Options.Timeout is longer.
const shutdownTime = 15 * time.Minute

// retryPause is the least time between two requests to shut down or to start a guest.
const retryPause = time.Minute

// StoppedGuest is one that the run has begun to shut down.
type StoppedGuest struct {
	VMRecord

	Control guestcmd.Guest `json:"control"`
	// IsUnderHA means that HA ignores it until the run undoes that.
	IsUnderHA bool `json:"under_ha,omitempty"`
	// IsBack is true once it runs again, and only HA still ignores it.
	IsBack bool `json:"back,omitempty"`
	// OffBy is until when it may still be shutting down. It is zero once the guest was seen to be off.
	OffBy time.Time `json:"off_by,omitzero"`

	whyBound string
	// askedAt and errAsked are those of the last request.
	askedAt  time.Time
	errAsked error
}

func (g StoppedGuest) isSame(other StoppedGuest) bool { return g.ID == other.ID }

// hasStopped reports whether the run has to start a guest again.
func (h *HostRecord) hasStopped(vm VMRecord) bool {
	return slices.ContainsFunc(h.Stopped, func(guest StoppedGuest) bool { return guest.ID == vm.ID })
}

// runForGuest runs a command on the machine of a host's agent, and returns its output.
func (c *Conductor) runForGuest(
	ctx context.Context,
	h *HostRecord,
	guest StoppedGuest,
	command string,
) (string, error) {
	if err := guest.Control.Validate(); err != nil { // the record is a file that anybody may have edited
		return "", newStop(Blocked, "%v", err)
	}

	status, err := c.clientOf(h.Name).Status(ctx)
	if err != nil {
		return "", err
	}

	output, err := c.reachHost(h).ReadOutput(ctx, guestcmd.GuardByBoot(status.BootID, command))
	if err != nil {
		return "", fmt.Errorf("`%s` on %s: %w", command, h.Name, err)
	}

	return output, nil
}

func (c *Conductor) readStatus(ctx context.Context, h *HostRecord, guest StoppedGuest) (guestcmd.Status, error) {
	output, err := c.runForGuest(ctx, h, guest, guest.Control.FormatStatus())

	return guestcmd.ReadStatus(output), err
}

// stopGuests shuts down the guests that are left on a host whose drain has moved all that it can.
func (c *Conductor) stopGuests(ctx context.Context, h *HostRecord) error {
	if len(h.toStop) == 0 {
		return nil
	}

	err := c.await(ctx, h.Name, Blocked, func(ctx context.Context) error {
		if err := c.checkGates(ctx, h); err != nil { // no guest should be off while the run waits for these
			return err
		}

		return c.recordStops(ctx, h)
	})
	if err != nil {
		return err
	}

	deadline := time.Now().Add(c.findShutdownTime())

	return c.await(ctx, h.Name, Blocked, func(ctx context.Context) error {
		var first error
		for i := range h.Stopped {
			first = cmp.Or(first, c.shutDown(ctx, h, &h.Stopped[i]))
		}

		if first != nil && !isStop(first) && time.Now().After(deadline) {
			const text = "%v; the run forces no guest off. If it shuts down later, it stays off until the run continues or is aborted"
			return newStop(Blocked, text, first)
		}

		return first
	})
}

func (c *Conductor) findShutdownTime() time.Duration { return min(c.Timeout/2, shutdownTime) }

// recordStops asks the agent and the platform once more, and notes the guests that run.
func (c *Conductor) recordStops(ctx context.Context, h *HostRecord) error {
	if _, err := c.previewDrain(ctx, h, c.Drain); err != nil {
		return err
	}

	for _, guest := range h.toStop {
		status, err := c.readStatus(ctx, h, guest)
		if err != nil {
			return err
		}

		if status != guestcmd.Running {
			continue
		}

		c.report(h.Name, "shutting down "+guest.Name)
		guest.OffBy = time.Now().Add(c.findShutdownTime())

		if i := slices.IndexFunc(h.Stopped, guest.isSame); i >= 0 { // only the record knows that it is under HA
			h.Stopped[i].OffBy = guest.OffBy
		} else {
			h.Stopped = append(h.Stopped, guest)
		}
	}

	for i := range h.Stopped {
		h.Stopped[i].IsBack = h.Stopped[i].IsBack && !slices.ContainsFunc(h.toStop, h.Stopped[i].isSame)
	}

	return c.saveRecord()
}

// shutDown takes a guest one step towards being off, and fails until it is.
func (c *Conductor) shutDown(ctx context.Context, h *HostRecord, guest *StoppedGuest) error {
	status, err := c.readStatus(ctx, h, *guest)
	if err != nil || guest.IsBack {
		return err
	}

	if status == guestcmd.ShutOff {
		guest.OffBy, guest.askedAt = time.Time{}, time.Time{}
		return c.saveRecord()
	}

	if guest.IsUnderHA && guest.askedAt.IsZero() {
		if _, err := c.runForGuest(ctx, h, *guest, guest.Control.FormatIgnore()); err != nil {
			return err
		}

		if _, err := c.runForGuest(ctx, h, *guest, guest.Control.FormatIsIgnored()); err != nil {
			return errors.New("HA does not ignore " + guest.Name + " yet")
		}
	}

	if err := c.requestOnce(ctx, h, guest, guest.Control.FormatShutdown()); err != nil {
		return fmt.Errorf("%s has not shut down: %w", guest.Name, err)
	}

	return errors.New(guest.Name + " has not shut down")
}

// requestOnce returns the last result again until retryPause has passed.
func (c *Conductor) requestOnce(ctx context.Context, h *HostRecord, guest *StoppedGuest, command string) error {
	if time.Since(guest.askedAt) >= min(retryPause, c.Timeout/10) {
		guest.askedAt = time.Now()
		_, guest.errAsked = c.runForGuest(ctx, h, *guest, command)
	}

	return guest.errAsked
}

// startGuests undoes stopGuests.
func (c *Conductor) startGuests(ctx context.Context, h *HostRecord) error {
	err := c.await(ctx, h.Name, CommandFailed, func(ctx context.Context) error { return c.startEach(ctx, h) })

	for err == nil && len(h.Stopped) > 0 {
		if err = c.returnToHA(ctx, h, h.Stopped[0]); err == nil {
			h.Stopped = h.Stopped[1:]
			err = c.saveRecord()
		}
	}

	return err
}

// startEach fails until all stopped guests run. One that does not start keeps no other from it.
func (c *Conductor) startEach(ctx context.Context, h *HostRecord) error {
	var errs []error

	for i, guest := range h.Stopped {
		if guest.IsBack {
			continue
		}

		err := c.startGuest(ctx, h, &h.Stopped[i])
		if errors.Is(err, errMayShutDown) {
			errs = append(errs, fmt.Errorf("%s %w", guest.Name, err))
			continue
		}

		if err != nil && !guest.matchesAny(c.AllowedStopped) {
			errs = append(
				errs,
				fmt.Errorf("%s does not run: %w; start it by hand, or add --allow-stopped", guest.Name, err),
			)
			continue
		}

		h.Stopped[i].IsBack = true
		errs = append(errs, c.saveRecord())
	}

	return errors.Join(errs...)
}

var errMayShutDown = errors.New("may still be shutting down")

// startGuest does nothing if the guest runs on any host, as after an autostart.
func (c *Conductor) startGuest(ctx context.Context, h *HostRecord, guest *StoppedGuest) error {
	status, errStatus := c.readStatus(ctx, h, *guest)

	switch {
	case status == guestcmd.ShutOff && !guest.OffBy.IsZero():
		guest.OffBy, guest.askedAt = time.Time{}, time.Time{}
	case status != guestcmd.Running:
	case time.Now().Before(guest.OffBy):
		return errMayShutDown
	default:
		h.noteUnwilling(*guest)
		return nil
	}

	found, unanswered := c.findGuests(ctx)

	switch host := found.hostOf[guest.ID]; {
	case host != "" && host != h.Name:
		c.report(h.Name, guest.Name+" runs on "+host+", and is not started")
		return nil
	case errStatus != nil:
		return errStatus
	case unanswered != nil && !guest.Control.HasOneOwner():
		return fmt.Errorf("it may run elsewhere, because %w", unanswered)
	case status != guestcmd.ShutOff:
		return errors.New("it is neither running nor shut off")
	}

	if guest.askedAt.IsZero() {
		c.report(h.Name, "starting "+guest.Name)
	}

	err := c.requestOnce(ctx, h, guest, guest.Control.FormatStart())
	if err == nil && !slices.Contains(h.Restarted, guest.Name) {
		h.Restarted = append(h.Restarted, guest.Name)
	}

	return err
}

// noteUnwilling is for a running guest. One that was never seen off may yet follow the request, unless HA restarts it.
func (h *HostRecord) noteUnwilling(guest StoppedGuest) {
	if !guest.OffBy.IsZero() && !guest.IsUnderHA && !slices.ContainsFunc(h.Unwilling, guest.isSame) {
		h.Unwilling = append(h.Unwilling, guest)
	}
}

// returnToHA first gives the maintenance mode time to end, in which HA would try to move the guest.
func (c *Conductor) returnToHA(ctx context.Context, h *HostRecord, guest StoppedGuest) error {
	if !guest.IsUnderHA {
		return nil
	}

	deadline := time.Now().Add(settleTime)

	return c.await(ctx, h.Name, CommandFailed, func(ctx context.Context) error {
		if _, err := c.runForGuest(ctx, h, guest, guestcmd.FormatIsOpen()); err != nil && time.Now().Before(deadline) {
			return errors.New("HA's maintenance mode has not ended")
		}

		c.report(h.Name, "running "+guest.Control.FormatManage())
		_, err := c.runForGuest(ctx, h, guest, guest.Control.FormatManage())

		return err
	})
}

// startAfterStop starts the guests of a host at which the run has stopped, unless an update or a reboot may be under way.
// It names those that stay off.
func (c *Conductor) startAfterStop(ctx context.Context, h *HostRecord) string {
	const patience = 5 * time.Minute

	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	if c.isAtRest(ctx, h) {
		asked, unwilling := slices.Clone(h.Stopped), h.Unwilling
		_ = c.startEach(ctx, h) // the result names the guests

		for i, guest := range asked { // one that has not shut down may still do so
			h.Stopped[i].IsBack, h.Stopped[i].askedAt = guest.IsBack, time.Time{}
		}

		h.Unwilling = unwilling
	}

	return c.nameGuestsOff(ctx, h)
}

// isAtRest reports whether the host answers, and no update or reboot of the run can be under way.
func (c *Conductor) isAtRest(ctx context.Context, h *HostRecord) bool {
	if len(h.Stopped) == 0 || ctx.Err() != nil {
		return false
	}

	status, err := c.clientOf(h.Name).Status(ctx)
	if err != nil || checkNoRebootPending(&status) != nil {
		return false
	}

	hasEnded := h.Reboot == RebootNeedless || h.Reboot == RebootWithheld || h.BootID != "" && h.BootID != status.BootID

	return h.UpdatedAt.IsZero() || hasEnded || h.hasSettled || h.Stage == api.StageReturning
}

func (c *Conductor) nameGuestsOff(ctx context.Context, h *HostRecord) string {
	isRunning := func(guest StoppedGuest) bool {
		status, _ := c.readStatus(ctx, h, guest) // without an answer, it is named
		return status == guestcmd.Running
	}

	if len(h.Stopped) == 0 {
		return ""
	}

	off := slices.DeleteFunc(slices.Clone(h.Stopped), isRunning)
	if err := c.saveRecord(); err != nil {
		return err.Error()
	}

	return describeStopped(off)
}

// describeStopped is empty without guests.
func describeStopped(guests []StoppedGuest) string {
	var off []string

	for _, guest := range guests {
		if !guest.IsBack {
			off = append(off, guest.Name)
		}
	}

	if len(off) == 0 {
		return ""
	}

	return "Off until the run continues, or with --abort: " + names.ListFew(off) + "."
}

// describeStoppedLeftovers has a note for each guest that the run has skipped halfway, or that has not shut down.
func describeStoppedLeftovers(h *HostRecord) (notes []string) {
	addNote := func(format string, guest StoppedGuest, command string) {
		if guest.Control.Validate() == nil {
			notes = append(notes, fmt.Sprintf(format, guest.Name, h.Name, command))
		}
	}

	for _, guest := range h.Stopped {
		if guest.IsUnderHA {
			addNote("HA still ignores %s; run on %s: `%s`", guest, guest.Control.FormatManage())
		} else if !guest.IsBack {
			addNote("the run has shut down %s; to start it, run on %s: `%s`", guest, guest.Control.FormatStart())
		}
	}

	for _, guest := range h.Unwilling {
		addNote("%s has not shut down; if it still does, run on %s: `%s`", guest, guest.Control.FormatStart())
	}

	return notes
}
