package rolling

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"headroom/agent/api"
)

// maxPause is after how long an unfinished run is not continued, because the hosts that it has updated are outdated again.
const maxPause = 7 * 24 * time.Hour

// Conductor conducts one run. Set the exported fields, and call one method once.
type Conductor struct {
	Options
	// Client must be that of an operator certificate.
	Client *api.Client
	Store  Store
	// Report gets each step, and what the run waits for. The host may be empty.
	Report func(host, text string)

	record    *Record
	members   []api.Member // in natural order
	lease     lease
	startedAt time.Time
	// baselineMu guards Record.Baseline while several hosts are checked at once.
	baselineMu sync.Mutex
}

// Result is the end of a run.
type Result struct {
	ID    string            `json:"id"`
	Hosts []api.RollingHost `json:"hosts"`
	// Notes say what is not as it was before the run.
	Notes []string `json:"notes"`
}

// Run begins a run, or continues the unfinished one. If it stops, the error is a *StopError.
func (c *Conductor) Run(ctx context.Context) (Result, error) {
	if err := c.openRecord(ctx); err != nil {
		return Result{}, err
	}
	if c.record.hasBegun() && time.Since(c.record.SavedAt) > maxPause {
		return Result{}, fmt.Errorf("%w: the run %s has been unfinished since %s: end it with --abort, and begin anew",
			api.ErrConflict, c.record.ID, c.record.SavedAt.Format(time.DateOnly))
	}
	return c.runUnderLease(ctx, api.RollingFinished, c.maintainHosts)
}

// Abort ends the unfinished run. It undoes its drain, and brings the VMs back.
func (c *Conductor) Abort(ctx context.Context) (Result, error) {
	c.Hosts = nil
	if err := c.openRecord(ctx); err != nil {
		return Result{}, err
	}
	if c.record.SavedAt.IsZero() {
		return Result{}, fmt.Errorf("unfinished rolling maintenance: %w on this machine; `headroom undrain --return --on HOST` ends any drain", api.ErrNotFound)
	}
	result, err := c.runUnderLease(ctx, api.RollingAborted, func(ctx context.Context) error {
		return c.visitHosts(ctx, func(ctx context.Context, h *HostRecord) error {
			if err := c.checkFailedUpgrade(ctx, h); err != nil {
				return err
			}
			if h.isUnderWay() && h.Stage != api.StageReturning && !h.UpdatedAt.IsZero() {
				if h.Reboot == RebootOrdered { // the operator may have cancelled it
					h.Reboot = ""
				}
				if err := c.awaitReboot(ctx, h); err != nil {
					return err
				}
			}
			if h.isUnderWay() {
				h.SkipsReturns = false
				if err := c.restore(ctx, h); err != nil {
					return err
				}
			}
			return c.setStage(h, api.StageSkipped)
		})
	})
	if err == nil {
		result.Notes = append(result.Notes, c.describeSettled()...)
	}
	return result, err
}

// runUnderLease holds the lease while some work is done, and ends the run after it.
func (c *Conductor) runUnderLease(ctx context.Context, finalState api.RollingState, work func(context.Context) error) (Result, error) {
	c.startedAt = time.Now()
	release, err := c.holdLease(ctx)
	if err != nil {
		return Result{}, err
	}
	var notes []string
	if err = work(ctx); err == nil {
		err = c.settleGuests(ctx)
	}
	if err == nil {
		notes = c.tidyUp(ctx)
		err = ctx.Err()
	}
	if err != nil {
		stop := asStop(ctx, err)
		release(api.RollingStopped, stop.Reason)
		c.sendSummary(ctx, api.RollingStopped, stop.listSummaryNotes())
		return Result{}, stop
	}
	release(finalState, "")
	c.sendSummary(ctx, finalState, notes)
	return Result{ID: c.record.ID, Hosts: c.record.listStages(), Notes: notes}, c.Store.Delete()
}

func asStop(ctx context.Context, err error) *StopError {
	stop, isStop := errors.AsType[*StopError](err)
	if !isStop {
		stop = newStop(Blocked, "%v", err)
	}
	if ctx.Err() != nil {
		stop.Cause, stop.Reason = Interrupted, "interrupted"
	}
	return stop
}

func (c *Conductor) maintainHosts(ctx context.Context) error {
	if !c.Until.IsZero() { // a time of day that has just passed means tomorrow
		c.report("", "the window ends on "+c.Until.Format("Mon 2006-01-02 15:04 MST"))
	}
	if c.record.hasBegun() {
		c.report("", "continuing the run "+c.record.ID)
	} else if err := c.checkAllHosts(ctx); err != nil {
		return err
	}
	if err := c.recordFailoverRisk(ctx); err != nil {
		return err
	}
	return c.visitHosts(ctx, c.maintainHost)
}

// visitHosts calls visit for each host that has not ended, until one fails.
func (c *Conductor) visitHosts(ctx context.Context, visit func(context.Context, *HostRecord) error) error {
	for _, h := range c.listRemaining() {
		if err := visit(ctx, h); err != nil {
			stop := asStop(ctx, err)
			stop.Host, stop.IsDrained = h.Name, h.isUnderWay() && h.Stage != api.StageReturning
			stop.GuestsOff = c.startAfterStop(ctx, h)
			return stop
		}
	}
	return nil
}

// listRemaining returns the hosts that are still to be maintained. One that is under way comes first.
func (c *Conductor) listRemaining() (hosts []*HostRecord) {
	for i := range c.record.Hosts {
		switch h := &c.record.Hosts[i]; {
		case h.hasEnded() || slices.Contains(c.Skipped, h.Name):
		case h.isUnderWay():
			hosts = slices.Insert(hosts, 0, h)
		default:
			hosts = append(hosts, h)
		}
	}
	return hosts
}

// openRecord loads the unfinished run, or prepares a new one.
func (c *Conductor) openRecord(ctx context.Context) (err error) {
	if err := c.refreshMembers(ctx); err != nil {
		return err
	}
	if c.record, err = c.Store.Load(); err != nil {
		return err
	}
	chosen, err := c.chooseHosts()
	if err != nil {
		return err
	}
	if c.record != nil && c.record.hasBegun() {
		isSame := slices.EqualFunc(chosen, c.record.Hosts, func(a, b HostRecord) bool { return a.ID == b.ID })
		if len(c.Hosts) > 0 && !isSame {
			return fmt.Errorf("%w: the unfinished run %s has other hosts: name none to continue it, or end it with --abort", api.ErrConflict, c.record.ID)
		}
		c.record.SSHUser = cmp.Or(c.SSHUser, c.record.SSHUser)
		return nil
	}
	if c.record == nil { // else its lease may still hold
		c.record = &Record{ID: newID()}
	}
	c.record.Hosts = chosen
	c.record.Baseline, c.record.IsBaselineFinal = nil, false
	c.record.FailoverRisk = nil
	c.record.SSHUser = c.SSHUser
	c.record.Warnings, err = c.listProblemKeys(ctx)
	return err
}

func (c *Conductor) setStage(h *HostRecord, stage api.RollingStage) error {
	h.Stage = stage
	if h.hasEnded() && len(h.VMs) > 0 {
		h.Residents = c.record.listResidents(h)
	}
	if !h.isUnderWay() {
		h.VMs = nil
	}
	return c.saveRecord()
}

func (c *Conductor) saveRecord() error {
	c.record.SavedAt = time.Now()
	c.lease.update(func(run *api.Rolling) { run.Hosts = c.record.listStages() })
	return c.Store.Save(c.record)
}

func (r *Record) listStages() (hosts []api.RollingHost) {
	for _, h := range r.Hosts {
		hosts = append(hosts, api.RollingHost{Name: h.Name, Stage: h.Stage})
	}
	return hosts
}

func (c *Conductor) report(host, text string) {
	c.lease.update(func(run *api.Rolling) { run.Note = text })
	c.Report(host, text)
}
