package main

import (
	"context"
	"errors"
	"fmt"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/cmd/headroom/internal/words"
)

// pollInterval is the time between two requests of a command that waits.
const pollInterval = 500 * time.Millisecond

// drainCmd empties this host.
type drainCmd struct {
	*env
	reason  string
	disks   bool
	wait    bool
	timeout time.Duration
	dryRun  bool
	lasts   time.Duration
	at      momentValue
}

func (c *drainCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "drain",
		Short: "Move all VMs away from this host, for maintenance",
		Long: `Move all VMs away from this host, for maintenance. The host accepts no VM until
` + "`headroom undrain`" + `, even after a restart.

The VMs leave one after another, whatever the mode of the agent is. A move needs no
gain. The destinations are filled up to planner.high, or as far as this host is
full. These VMs stay, and the output names them: pinned VMs, VMs
with a running backup or block job, and VMs for which no host has room. VMs that
are shut off stay too. So do VMs with disks that only this host has, unless you add
--with-disks: then they take these disks along, as with ` + "`headroom migrate --with-disks`" + `.

With --wait the command returns when the host is empty, or with exit code 5 after
the time --timeout.

With --dry-run nothing moves: it says where each VM would go, how long that takes and
what contention to expect. The exit code is 5 if a VM would stay. With --at the drain
begins by itself, early enough for the host to be empty by then.`,
		Example: "  headroom drain --dry-run --for 2h\n  headroom drain --at 'Sat 02:00'\n" +
			"  headroom drain --reason 'new disks' --wait && systemctl reboot\n  headroom undrain --return",
		Args: exactArgs(0),
		RunE: c.run,
	}
	cmd.Flags().StringVar(&c.reason, "reason", "", "`text` that headroom status shows")
	cmd.Flags().BoolVar(&c.disks, "with-disks", false, "let VMs take along the disks that only this host has")
	cmd.Flags().BoolVar(&c.wait, "wait", false, "return when the host is empty")
	addDuration(cmd.Flags(), &c.timeout, "timeout", time.Hour, "longest time to wait with --wait; the host stays drained")
	cmd.Flags().BoolVar(&c.dryRun, "dry-run", false, "only say what would happen")
	addDuration(cmd.Flags(), &c.lasts, "for", time.Hour, "with --dry-run: how long the host is away; names the best time within a week")
	cmd.Flags().Var(&c.at, "at", "when the host is to be empty, such as 22:00, 'Sat 02:00' or '2027-01-31 22:00'")
	return cmd
}

func (c *drainCmd) run(cmd *cobra.Command, _ []string) error {
	r := api.DrainRequest{Reason: c.reason, WithDisks: c.disks}
	switch hasFor := cmd.Flags().Changed("for"); {
	case c.dryRun && (c.wait || !c.at.IsZero()):
		return fmt.Errorf("%w: --dry-run goes with neither --wait nor --at", errUsage)
	case c.dryRun:
		return c.showPlan(cmd.Context(), hasFor)
	case hasFor:
		return fmt.Errorf("%w: --for needs --dry-run; a drain lasts until `headroom undrain`", errUsage)
	case !c.at.IsZero():
		r.EmptyBy = &c.at.Time
		c.timeout += time.Until(c.at.Time)
	}
	d, err := c.useClient().OrderDrain(cmd.Context(), r)
	if err == nil && c.wait {
		d, err = c.waitUntilEmpty(cmd.Context())
	}
	if err != nil {
		return err
	}
	return c.printResult(d, func(w *tabwriter.Writer) {
		writeRow(w, drainSummary(d))
		for _, line := range describeOtherGuests(d.Others) {
			writeRow(w, line)
		}
	})
}

// waitUntilEmpty polls until the host is empty, and prints each change.
func (c *drainCmd) waitUntilEmpty(ctx context.Context) (api.Drain, error) {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	last := ""
	var d api.Drain
	err := poll(ctx, func() (done bool, err error) {
		if d, err = c.useClient().Drain(ctx); err != nil {
			return false, err
		}
		if !d.Draining && d.EmptyBy == nil {
			return false, fmt.Errorf("%w: the drain was cancelled with `headroom undrain`", api.ErrConflict)
		}
		if line := drainLine(d); line != last && !d.Done() {
			fmt.Fprintln(c.errOut, words.Printable(line))
			if last == "" {
				for _, guest := range describeOtherGuests(d.Others) {
					fmt.Fprintln(c.errOut, words.Printable(guest))
				}
			}
			last = line
		}
		return d.Done(), nil
	})
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("%w: the host is not empty after %s: %s", api.ErrConflict, c.timeout, drainLine(d))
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
func drainLine(d api.Drain) string {
	if !d.Draining && d.EmptyBy != nil {
		return describePlannedDrain(d)
	}
	if !d.Known {
		return joinNotes("the list of VMs is not known yet", d.Note)
	}
	text := fmt.Sprintf("%d VMs left, %d of them leaving", d.VMs, d.Outgoing)
	if d.Arriving > 0 {
		text += fmt.Sprintf(", %d still arriving", d.Arriving)
	}
	return joinNotes(text+nameRunningGuests(d.Others), d.Note)
}

func describePlannedDrain(d api.Drain) string {
	begins := "now"
	if d.BeginsAt != nil && time.Until(*d.BeginsAt) > 0 {
		begins = "at about " + d.BeginsAt.Local().Format("15:04")
	}
	return "this host is to be empty by " + words.OptionalTime(d.EmptyBy) + "; its drain begins " + begins
}

func drainSummary(d api.Drain) string {
	switch {
	case !d.Draining && d.EmptyBy != nil:
		return describePlannedDrain(d) + "; `headroom undrain` cancels that"
	case !d.Draining:
		return "this host is not drained and accepts VMs"
	case d.Done():
		return "this host is drained and empty; `headroom undrain` lets it accept VMs again"
	}
	return "this host is being drained: " + drainLine(d)
}

// undrainCmd cancels a drain.
type undrainCmd struct {
	*env
	returns bool
}

func (c *undrainCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "undrain",
		Short: "Let this host accept VMs again",
		Long: `Let this host accept VMs again after ` + "`headroom drain`" + `, and cancel a planned drain.
A migration that is under way finishes.

With --return the VMs that left are asked back, and the command waits for them. Their
hosts decide: a VM comes if rules and room allow it and it adds no risk. If its mode is
not auto it is only "advised": move it with ` + "`headroom migrate`" + ` on its host.`,
		Args: exactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			d, err := c.useClient().SetDrain(cmd.Context(), false, "")
			if err != nil {
				return err
			}
			if c.returns {
				return c.bringBack(cmd.Context())
			}
			return c.printResult(d, func(w *tabwriter.Writer) { writeRow(w, drainSummary(d)) })
		},
	}
	cmd.Flags().BoolVar(&c.returns, "return", false, "bring back the VMs that left in the last drain")
	return cmd
}
