package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/cmd/headroom/actions"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
	"headroom/cmd/headroom/rolling"
)

// pollInterval is the time between two requests of a command that waits.
const pollInterval = 500 * time.Millisecond

// drainCmd empties this host.
type drainCmd struct {
	*env
	request api.DrainRequest
	reason  string
	wait    bool
	timeout time.Duration
	dryRun  bool
	lasts   time.Duration
	at      momentValue

	overrides  rolling.Overrides
	leavesToHA bool
	handover   handoverCheck
}

const drainLong = `Move all VMs away from this host, for maintenance. The host accepts no VM until
` + "`headroom undrain`" + `, even after a restart.

The drain plans a destination for each VM, reserves that capacity, and migrates the VMs in
any mode, up to four at once where that is faster. It fills hosts up to 85 % by default, or up
to this host's load if that is higher. The output names each VM that stays, with the reason:
it is pinned, a backup or block job runs, or no host has the capacity. Running the command
again replaces its options, and retries failed and cancelled migrations at once.

These guests only move with a flag:

  VMs with local disks            --with-disks
  shut-off guests and templates   --offline
  running containers              --restart-containers (under a manager)
  VMs too busy to converge        --allow-throttling or --max-downtime
  VMs that fit only by their use  --overcommit

With libvirt, the old disk images stay on this host unless you add --delete-source.

With --force the drain fills hosts to their limit and suspends anti-affinity until the VMs
return, where necessary. It never exceeds a memory limit or skips a safety check.

With --dry-run nothing moves: it shows the plan, how long it takes and what it costs. The
exit code is 5 if the host would not be empty. With --at the drain starts automatically,
early enough for the host to be empty by then, and raises an alarm if it is not. Other hosts
expect it back after --for, and not at all without that flag. The drain lasts until you end it.

With --wait the command returns when the host is empty, or with exit code 5 if a VM is lost,
or after --timeout. Unless you give that flag, only time without progress counts.
Empty means that no guest runs, and with --offline that none is left. Guests that the drain
does not move are listed with what to do about them.

The output says whether the host may be rebooted, as ` + "`headroom status`" + ` does later.
With --wait it also waits for tasks on guests and their disks, such as a backup or a restore.
The exit code is then 5 unless the host may be rebooted: HA may need its vote, Ceph its
daemons, or it serves storage that headroom cannot check. If only you can know whether that
matters, the refusal has an ID for --accept. --dry-run only warns.

Some guests can only be moved by the maintenance mode of an HA manager, because of its own
rules. With --leave-to-ha, --wait and --dry-run succeed if only those are left, and the hosts
that HA will choose can take them. Then enable that mode, and run the drain with --wait again.
The same steps are needed while HA's balancer could refill the host.`

func (c *drainCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "drain [HOST]", Short: "Move all VMs away from this host, for maintenance", Long: drainLong,
		Example: "  headroom drain --dry-run --for 2h\n  headroom drain --at 'tomorrow 02:00' --for 2h\n" +
			"  headroom drain --reason 'new disks' --wait && systemctl reboot\n  headroom undrain --return\n" +
			"  headroom drain hv2 --wait    # from an operator's machine",
		Args: c.acceptHostName,
		RunE: c.run,
	}
	cmd.Flags().StringVar(&c.reason, "reason", "", "`text` that headroom status shows")
	addDrainFlags(cmd.Flags(), &c.request)
	cmd.Flags().BoolVar(&c.wait, "wait", false, "return when the host is empty")
	cmd.Flags().BoolVar(&c.leavesToHA, "leave-to-ha", false, "succeed when only guests are left that HA's maintenance mode can move safely")
	addOverrideFlags(cmd.Flags(), &c.overrides)
	cli.AddDuration(cmd.Flags(), &c.timeout, "timeout", time.Hour, "maximum time to wait with --wait; the host stays drained")
	cmd.Flags().BoolVar(&c.dryRun, "dry-run", false, "show the plan without migrating anything")
	cli.AddDuration(cmd.Flags(), &c.lasts, "for", time.Hour, "expected duration of the maintenance; --dry-run also suggests the best time within a week")
	cmd.Flags().Var(&c.at, "at", "time by which the host must be empty, such as 22:00, 'tomorrow 02:00', 'Sat 02:00' or '2027-01-31 22:00'")
	return cmd
}

func (c *drainCmd) run(cmd *cobra.Command, _ []string) error {
	r := c.request
	r.Reason = c.reason
	if cmd.Flags().Changed("for") {
		r.ForS = c.lasts.Seconds()
	}
	if time.Until(c.at.Time).Abs() > time.Second && !c.at.IsZero() { // else it is "now"
		r.EmptyBy = &c.at.Time
		c.timeout += time.Until(c.at.Time)
	}
	switch {
	case cmd.Flags().Changed("for") && c.lasts == 0:
		return fmt.Errorf("%w: --for needs a positive duration", cli.ErrUsage)
	case c.dryRun && c.wait:
		return fmt.Errorf("%w: --dry-run cannot be combined with --wait", cli.ErrUsage)
	case c.leavesToHA && !c.dryRun && !c.wait:
		return fmt.Errorf("%w: --leave-to-ha needs --wait or --dry-run", cli.ErrUsage)
	case len(c.overrides.Accepted) > 0 && !c.dryRun && !c.wait:
		return fmt.Errorf("%w: --accept needs --wait or --dry-run", cli.ErrUsage)
	case c.dryRun:
		return c.showPlan(cmd.Context(), r)
	}

	if err := c.noteBaseline(cmd.Context()); err != nil {
		return err
	}
	log := &drainLog{env: c.env, states: map[string]string{}}
	if c.wait {
		log.skipEndedMigrations(cmd.Context())
	}
	d, err := c.useClient().OrderDrain(cmd.Context(), r)
	if d.Warning != "" {
		cli.WriteRow(c.errOut, "Warning: "+d.Warning+".")
	}
	writeTerraformAdvice(c.errOut, d.Terraform)
	if err == nil && !c.wait {
		addObstacles(cmd.Context(), c.useClient(), &d)
	}
	if d.Shutdown == nil && (!c.wait || !d.Quorum.IsHarmless) { // else the verdict says the same
		writeNotes(c.errOut, d.Quorum.Explain())
	}
	c.handover = handoverCheck{client: c.useClient(), request: c.request}
	if err == nil && c.wait {
		d, err = c.waitUntilEmpty(cmd.Context(), log, cmd.Flags().Changed("timeout"))
	}
	if err == nil && c.wait && !c.leavesToHA && c.mayBeRefilled(&d) {
		d, err = c.awaitMaintenanceMode(cmd.Context(), log, d)
	}
	if err == nil && c.wait && r.DeleteSource {
		c.reportDeletions(cmd.Context(), "")
		d, err = c.waitUntilEmpty(cmd.Context(), log, true) // the verdict has aged meanwhile
	}
	if err == nil && c.wait && c.handover.result == nil {
		err = c.checkReboot(&d)
	}
	if err != nil {
		return err
	}
	return c.printResult(d, func(w *tabwriter.Writer) { c.writeState(w, &d) })
}

func (c *drainCmd) writeState(w *tabwriter.Writer, d *api.Drain) {
	cli.WriteRow(w, drainSummary(*d, c.findTarget()))
	switch host := c.findTarget().String(); {
	case !actions.IsRebootCheckDue(d):
	case c.wait: // checkReboot has printed the warnings
		cli.WriteRow(w, actions.JudgeRebootWith(d, c.overrides).Describe(host))
	default: // the overrides need --wait
		verdict := actions.JudgeReboot(d)
		writeLines(w, append([]string{verdict.Describe(host)}, verdict.Warnings...))
	}

	writeLines(w, append(describeOtherGuests(d.Others), c.handover.result.Explain()...))
	if d.Advice != "" {
		cli.WriteRow(w, d.Advice)
	}
}

// waitUntilEmpty polls until the host is empty, and prints each change. Progress restarts a timeout that is not fixed.
func (c *drainCmd) waitUntilEmpty(ctx context.Context, log *drainLog, isTimeoutFixed bool) (api.Drain, error) {
	const progressInterval = time.Minute
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timeout := time.AfterFunc(c.timeout, func() { cancel(context.DeadlineExceeded) })
	defer timeout.Stop()
	var progress rolling.Progress
	checkedAt := time.Now()
	var d api.Drain
	err := poll(ctx, func() (done bool, err error) {
		now, err := c.useClient().PollShutdown(ctx)
		if err != nil {
			return false, err
		}
		d = now // a request that fails must not hide what is left
		if !d.Draining && d.EmptyBy == nil {
			return false, fmt.Errorf("%w: the drain was cancelled with `headroom undrain`", api.ErrConflict)
		}
		if d.LostVMs != "" {
			return false, fmt.Errorf("%w: %s", api.ErrConflict, drainSummary(d, c.findTarget()))
		}
		if !isTimeoutFixed && time.Since(checkedAt) > progressInterval {
			checkedAt = time.Now()
			if progress.HasAdvanced(ctx, d.VMs+d.OfflineGuests, c.useClient()) {
				timeout.Reset(c.timeout)
			}
		}
		log.writeChanges(ctx, d)
		if c.leavesToHA && !d.Done() {
			return c.handover.isReady(ctx, &d)
		}
		return d.Done() && !c.pauseForTasks(ctx, log, &d), nil
	})
	if err != nil && errors.Is(cmp.Or(context.Cause(ctx), err), context.DeadlineExceeded) {
		err = fmt.Errorf("%w: the host is not empty after %s: %s", api.ErrConflict, c.timeout, cmp.Or(c.describeTasks(&d), drainLine(d, c.findTarget())))
	}
	return d, err
}

// poll calls fn until it is done or fails, or until ctx ends.
func poll(ctx context.Context, fn func() (done bool, err error)) error {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for {
		done, err := fn()
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if done || err != nil {
			return err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// drainLine is the progress of a drain on one line.
func drainLine(d api.Drain, host targetHost) string {
	if !d.Draining && d.EmptyBy != nil {
		return describePlannedDrain(d, host)
	}
	if !d.Known {
		return display.JoinNotes("the list of VMs is not known yet", d.Note)
	}
	text := fmt.Sprintf("VMs still here: %d, migrating: %d", d.VMs+d.OfflineGuests, d.Outgoing)
	if d.Due != nil && time.Now().After(*d.Due) && !d.Done() {
		text = "late since " + describeMoment(*d.Due) + "; " + text
	}
	if d.Arriving > 0 {
		text += fmt.Sprintf(", still arriving: %d", d.Arriving)
	}
	text += nameRunningGuests(d.Others)
	if d.AwaitedHosts != "" {
		text += "; waiting for " + d.AwaitedHosts + " to wake, for the quorum"
	}
	return display.JoinNotes(text, d.Note)
}

func describePlannedDrain(d api.Drain, host targetHost) string {
	begins := "now"
	if d.BeginsAt != nil && time.Until(*d.BeginsAt) > 0 {
		begins = "at about " + d.BeginsAt.Local().Format("15:04")
	}
	return host.String() + " is scheduled to be empty by " + describeMoment(*d.EmptyBy) + "; its drain begins " + begins
}

func drainSummary(d api.Drain, host targetHost) string {
	switch {
	case !d.Draining && d.EmptyBy != nil:
		return describePlannedDrain(d, host) + "; " + host.quoteCommand("undrain") + " cancels that"
	case !d.Draining:
		return host.String() + " is not drained and accepts VMs"
	case d.LostVMs != "":
		return "the drain of " + host.String() + " has lost " + d.LostVMs + ": start it again, or repeat the drain to go on without it"
	case d.ForSleep:
		return host.String() + " is going to sleep: " + drainLine(d, host) + "; " + host.quoteCommand("undrain") + " keeps it awake"
	case d.Done():
		return host.String() + " is drained and empty; " + host.quoteCommand("undrain") + " lets it accept VMs again"
	}
	return host.String() + " is being drained: " + drainLine(d, host)
}

// undrainCmd cancels a drain.
type undrainCmd struct {
	*env
	returns      bool
	deleteSource bool
}

func (c *undrainCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "undrain [HOST]",
		Short: "Let this host accept VMs again",
		Long: `Let this host accept VMs again after ` + "`headroom drain`" + `, and cancel a planned drain.
Running migrations complete.

With --return the VMs that left within the last week migrate back, even if another drain has
moved them again, and the command waits for them. The options of the drain apply again, so
local disks and shut-off guests return too. A VM returns if rules and capacity allow it and
the added risk of contention does not exceed planner.move_price. With an operator certificate
this works in every mode. Without one, a VM that is not in mode auto is listed as "advised",
with the command that moves it. The exit code is 5 if a VM stays away or, without --json, is
only advised.

With --delete-source the other hosts delete the images that the returning VMs leave behind.
That needs an operator certificate, because no host deletes a file at the request of another.`,
		Args: c.acceptHostName,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := c.checkDeleteSource(); err != nil {
				return err
			}
			before, err := c.useClient().Drain(cmd.Context())
			if err != nil {
				return err
			}
			d, err := c.useClient().SetDrain(cmd.Context(), false, "")
			if err != nil {
				return err
			}
			if before.EmptyBy != nil {
				cli.WriteRow(c.errOut, "the drain that was planned for "+describeMoment(*before.EmptyBy)+" is cancelled")
			}
			if c.returns {
				return c.bringBack(cmd.Context())
			}
			return c.printResult(d, func(w *tabwriter.Writer) { cli.WriteRow(w, drainSummary(d, c.findTarget())) })
		},
	}
	cmd.Flags().BoolVar(&c.returns, "return", false, "bring back the VMs that left in a drain")
	addDeleteSourceFlag(cmd.Flags(), &c.deleteSource)
	return cmd
}

func (c *undrainCmd) checkDeleteSource() error {
	switch {
	case c.deleteSource && !c.returns:
		return fmt.Errorf("%w: --delete-source needs --return", cli.ErrUsage)
	case c.deleteSource && c.remoteAccess == nil:
		return fmt.Errorf("%w: --delete-source needs an operator certificate (--credentials), because other hosts have the images; "+
			"without one, omit the flag and run `headroom images prune` on those hosts afterwards", cli.ErrUsage)
	}
	return nil
}
