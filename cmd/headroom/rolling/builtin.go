package rolling

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"headroom/cmd/headroom/rolling/apt"
	"headroom/internal/names"
)

// This file has the steps of Options.UsesApt. Each change is in the record before its command runs, and leaves it once
// it is undone. So a run undoes only its own changes, also after an interruption, and --abort needs no flag.

// RebootDecision is what the built-in update has decided for a host. Without one, the host may or may not reboot.
type RebootDecision string

// The decisions.
const (
	RebootOrdered  RebootDecision = "ordered"
	RebootNeedless RebootDecision = "needless"
	RebootWithheld RebootDecision = "withheld" // it is needed, but Options.Reboots is false
)

// preparesHosts reports whether the run does something to a host before its update, and undoes that afterwards.
func (c *Conductor) preparesHosts() bool { return c.Before != nil || c.UsesApt }

// reachHost bounds each script by the timeout.
func (c *Conductor) reachHost(h *HostRecord) apt.Host {
	return func(ctx context.Context, script string, out io.Writer) error {
		ctx, cancel := context.WithTimeout(ctx, c.Timeout)
		defer cancel()

		return c.RunAsRoot(ctx, cmp.Or(c.record.SSHUser, "root"), h.Name, script, out)
	}
}

// runOnHost shows a command and its output.
func (c *Conductor) runOnHost(ctx context.Context, h *HostRecord, command string) error {
	c.report(h.Name, "running "+command)
	if err := c.reachHost(h)(ctx, command, c.Output); err != nil {
		return fmt.Errorf("`%s`: %w", command, err)
	}

	return nil
}

// stopForApt returns nil for nil.
func stopForApt(h *HostRecord, err error) error {
	switch {
	case err == nil || isStop(err):
		return err
	case errors.Is(err, apt.ErrRefused):
		return newStop(Blocked, "%v", err)
	}

	return newStop(CommandFailed, "the update of %s failed: %v", h.Name, err)
}

// inspectHost makes sure that ssh reaches the agent's machine: another may have the same name, and is not drained.
func (c *Conductor) inspectHost(ctx context.Context, h *HostRecord) (apt.State, error) {
	status, err := c.clientOf(h.Name).Status(ctx)
	if err != nil {
		return apt.State{}, err
	}

	state, err := c.reachHost(h).Inspect(ctx)
	if err == nil && state.BootID != status.BootID {
		return apt.State{}, newStop(Blocked, "`ssh %s` reaches another machine than the one with its agent: "+
			"give that name the right HostName in ~/.ssh/config", h.Name)
	}

	return state, err
}

// updatePlan is what the built-in update would do to a host. It has no commands if the host needs none.
type updatePlan struct {
	commands, notes []string
}

// planUpdate refreshes a host's lists of packages.
func (c *Conductor) planUpdate(ctx context.Context, h *HostRecord) (updatePlan, error) {
	host := c.reachHost(h)

	state, err := c.inspectHost(ctx, h)
	if err != nil {
		return updatePlan{}, err
	}

	refreshing, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()

	if err := host.RefreshLists(refreshing); err != nil {
		return updatePlan{}, fmt.Errorf("`apt-get update`: %w", err)
	}

	simulation, err := host.SimulateUpgrade(ctx)
	needsReboot := state.RebootReason != "" && c.Reboots
	if err != nil || simulation.Upgrades == 0 && !needsReboot && c.Update == nil && !h.isUnderWay() {
		return updatePlan{}, err
	}

	return updatePlan{commands: c.listCommands(state), notes: simulation.Notes}, nil
}

// listCommands returns what prepareForUpdate, upgradeHost and undoChanges run, in their order.
func (c *Conductor) listCommands(state apt.State) []string {
	commands := []string{apt.Refresh}

	var releases, restorations []string
	for _, change := range state.Preparations {
		do, undo := change.FormatCommands()
		commands = append(commands, do)
		restorations = slices.Insert(restorations, 0, undo)
	}

	for _, change := range state.Holds {
		do, undo := change.FormatCommands()
		commands = append(commands, do)
		releases = append(releases, undo)
	}

	upgrade, _ := apt.Change{Kind: apt.Upgrade}.FormatCommands()
	commands = slices.Concat(commands, []string{apt.Simulate, upgrade}, releases)
	if c.Reboots {
		commands = append(commands, apt.Reboot+"  # if the system asks for it, or has a new kernel or microcode")
	}

	return append(commands, restorations...)
}

// prepareForUpdate sets noout and HA's maintenance mode.
func (c *Conductor) prepareForUpdate(ctx context.Context, h *HostRecord) error {
	if !c.UsesApt {
		return nil
	}

	state, err := c.inspectHost(ctx, h)
	if err == nil {
		err = c.makeChanges(ctx, h, state.Preparations...)
	}

	return stopForApt(h, err)
}

func (c *Conductor) makeChanges(ctx context.Context, h *HostRecord, changes ...apt.Change) error {
	for _, change := range changes {
		isSame := func(made apt.Change) bool {
			return made.Kind == change.Kind && slices.Equal(made.Subjects, change.Subjects)
		}
		if !slices.ContainsFunc(h.Changes, isSame) {
			h.Changes = append(h.Changes, change)
		}

		if err := c.saveRecord(); err != nil {
			return err
		}

		do, _ := change.FormatCommands()
		if err := c.runOnHost(ctx, h, do); err != nil {
			return err
		}
	}

	return nil
}

// undoChanges undoes the changes of some kinds, the latest first. It retries, because a host that has just booted may
// still lack its quorum.
func (c *Conductor) undoChanges(ctx context.Context, h *HostRecord, kinds ...apt.Kind) error {
	for i, change := range slices.Backward(slices.Clone(h.Changes)) {
		if len(kinds) > 0 && !slices.Contains(kinds, change.Kind) {
			continue
		}

		_, undo := change.FormatCommands()

		err := c.await(ctx, h.Name, CommandFailed, func(ctx context.Context) error { return c.runOnHost(ctx, h, undo) })
		if err != nil {
			return err
		}

		h.Changes = slices.Delete(h.Changes, i, i+1)
		if err := c.saveRecord(); err != nil {
			return err
		}
	}

	return nil
}

// endUpgrade waits for an upgrade that has outlived its connection, and releases the held packages.
func (c *Conductor) endUpgrade(ctx context.Context, h *HostRecord) error {
	return c.undoChanges(ctx, h, apt.Upgrade, apt.Hold)
}

// updateHost runs the built-in upgrade, Options.Update and the built-in reboot, as far as the run has them.
func (c *Conductor) updateHost(ctx context.Context, h *HostRecord) error {
	if !c.UsesApt {
		return c.runCommand(ctx, h, "--exec", c.Update)
	}

	if err := c.upgradeHost(ctx, h); err != nil {
		return stopForApt(h, err)
	}

	if err := c.runCommand(ctx, h, "--exec", c.Update); err != nil {
		return err
	}

	return stopForApt(h, c.rebootIfNeeded(ctx, h))
}

func (c *Conductor) upgradeHost(ctx context.Context, h *HostRecord) error {
	if err := c.endUpgrade(ctx, h); err != nil { // that of an interrupted attempt
		return err
	}

	host := c.reachHost(h)

	state, err := c.inspectHost(ctx, h)
	if err != nil {
		return err
	}

	if err := c.makeChanges(ctx, h, state.Holds...); err != nil {
		return err
	}

	if _, err := host.SimulateUpgrade(ctx); err != nil { // the lists may have changed during the drain
		return err
	}

	if err := c.makeChanges(ctx, h, apt.Change{Kind: apt.Upgrade}); err != nil {
		return err
	}

	h.Changes = slices.DeleteFunc(h.Changes, func(change apt.Change) bool { return change.Kind == apt.Upgrade })

	return c.endUpgrade(ctx, h)
}

func (c *Conductor) rebootIfNeeded(ctx context.Context, h *HostRecord) error {
	condition, err := c.reachHost(h).ReadCondition(ctx)

	if condition.FutileReason != "" {
		c.report(
			h.Name,
			fmt.Sprintf("no second reboot, although %.200s: the last one has not changed that", condition.FutileReason),
		)
	}

	switch reason := condition.RebootReason; {
	case err != nil:
		return err
	case reason == "" && c.Update != nil: // that command may reboot
	case reason == "":
		h.Reboot = RebootNeedless
	case !c.Reboots:
		h.Reboot = RebootWithheld
	default:
		return c.orderReboot(ctx, h, condition)
	}

	h.RunsOldCeph = condition.RunsOldCeph && h.Reboot == RebootNeedless

	return nil
}

// checkFailedUpgrade keeps guests from a host whose upgrade has failed half-way.
func (c *Conductor) checkFailedUpgrade(ctx context.Context, h *HostRecord) error {
	i := slices.IndexFunc(h.Changes, func(change apt.Change) bool { return change.Kind == apt.Upgrade })
	if i < 0 {
		return nil
	}

	_, awaitEnd := h.Changes[i].FormatCommands()

	var condition apt.Condition

	err := c.await(ctx, h.Name, CommandFailed, func(ctx context.Context) (err error) {
		if err = c.reachHost(h)(ctx, awaitEnd, io.Discard); err == nil {
			condition, err = c.reachHost(h).ReadCondition(ctx)
		}

		return err
	})
	if err == nil && len(condition.Unfinished) > 0 {
		return newStop(CommandFailed, "%s has not fully installed %.200s, and so gets no guests back: "+
			"run `dpkg --configure -a && apt-get -f install` there", h.Name, names.ListFew(condition.Unfinished))
	}

	h.Reboot = RebootNeedless // the run has not come that far

	return err
}

// orderReboot repeats the last check, because the upgrade has taken time, and has restarted daemons.
func (c *Conductor) orderReboot(ctx context.Context, h *HostRecord, condition apt.Condition) error {
	c.report(h.Name, fmt.Sprintf("it needs a reboot: %.200s", condition.RebootReason))

	err := c.await(ctx, h.Name, Blocked, func(ctx context.Context) error {
		if err := c.checkGates(ctx, h); err != nil {
			return err
		}

		return c.checkBeforeUpdate(ctx, h)
	})
	if err != nil {
		return err
	}

	if err := c.reachHost(h).NoteReboot(ctx, condition); err != nil {
		return fmt.Errorf("note the cause of the reboot: %w", err)
	}

	if err := c.runOnHost(ctx, h, apt.Reboot); err != nil {
		return err
	}

	h.Reboot = RebootOrdered

	return nil
}

// describeLeftovers returns notes on what the built-in update has left to the operator.
func describeLeftovers(h *HostRecord) (notes []string) {
	if h.Reboot == RebootWithheld {
		notes = append(notes, h.Name+" needs a reboot")
	}

	if h.RunsOldCeph {
		notes = append(notes, "the Ceph daemons of "+h.Name+" run their old version until you restart them")
	}

	var commands []string
	for _, change := range slices.Backward(h.Changes) {
		_, undo := change.FormatCommands()
		commands = append(commands, undo)
	}

	if len(commands) > 0 {
		notes = append(notes, "to undo the run's changes, run on "+h.Name+": `"+strings.Join(commands, "; ")+"`")
	}

	return notes
}
