package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/cmd/headroom/internal/words"
)

// maxClockLead is how far the clock of an operator's machine may be ahead of a host's.
const maxClockLead = time.Hour

// migrateCmd moves a VM when the operator asks for it.
type migrateCmd struct {
	*env
	to      string
	disks   bool
	wait    bool
	timeout time.Duration
}

func (c *migrateCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "migrate VM [HOST]",
		Short: "Move a VM to another host now",
		Long: `Move a VM to another host now. Without a HOST the agent asks the other hosts and
chooses the one that suits the VM best. The command returns when the migration has
started. With --wait it shows the progress and returns when the VM runs on the other host,
or with exit code 5 if it stays here.

Disks that only this host has keep a VM here. With --with-disks the VM takes them along. The
destination needs a storage pool for them, and enough free space. A manager deletes the old images.
With libvirt they stay on this host, unused: ` + "`headroom images`" + ` lists and deletes them.

The destination must be able to run the VM: memory, CPU model, storage and the
requirements of the VM's owner are checked as always, but for affinity. The minimum
gain, a cool-down and a pause of the cluster do not apply.`,
		Example: "  headroom migrate web1\n  headroom migrate web1 hv3 --wait\n  headroom migrations",
		Args:    rangeArgs(1, 2),

		ValidArgsFunction: c.completeArgument(c.vmNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			begin := time.Now()
			if c.seat != nil {
				begin = begin.Add(-maxClockLead)
			}
			r, err := c.start(cmd.Context(), args)
			if err != nil {
				return err
			}
			if c.wait {
				m, err := c.waitUntilEnded(cmd.Context(), r, begin)
				if err != nil {
					return err
				}
				return c.printResult(m, func(w *tabwriter.Writer) { writeRow(w, migrationSummary(m)) })
			}
			return c.printResult(r, func(w *tabwriter.Writer) {
				to := "a host that the agent chooses"
				if r.To != "" {
					to = r.To
				}
				writeRow(w, fmt.Sprintf("started to move %s to %s (attempt %d); %s", args[0], to, r.Attempt,
					c.nameHost("watch it with `headroom migrations` or `headroom events --follow`")))
				fmt.Fprintf(w, "the copy has %.1f GiB and takes %s\n", float64(r.Bytes)/(1<<30), describeCopyTime(r.CopyS))
			})
		},
	}
	cmd.Flags().StringVar(&c.to, "to", "", "name or ID of the destination `host`")
	cmd.Flags().BoolVar(&c.disks, "with-disks", false, "take along the disks that only this host has")
	cmd.Flags().BoolVar(&c.wait, "wait", false, "show the progress, and return when the migration has ended")
	addDuration(cmd.Flags(), &c.timeout, "timeout", time.Hour, "longest time to wait with --wait; the migration goes on")
	return cmd
}

func (c *migrateCmd) start(ctx context.Context, args []string) (api.MigrateReply, error) {
	if len(args) == 2 {
		if c.to != "" {
			return api.MigrateReply{}, fmt.Errorf("%w: give HOST or --to, not both", errUsage)
		}
		c.to = args[1]
	}
	to, err := c.findHost(ctx, c.to)
	if err != nil {
		return api.MigrateReply{}, err
	}
	return orderVM(ctx, c.env, args[0], func(client *api.Client, ctx context.Context, vm string) (api.MigrateReply, error) {
		return client.MigrateAs(ctx, vm, api.MigrateRequest{To: to, WithDisks: c.disks})
	})
}

func describeCopyTime(seconds *float64) string {
	switch {
	case seconds == nil:
		return "an unknown time"
	case *seconds < 1:
		return "less than a second"
	}
	return "about " + words.Seconds(*seconds)
}

// waitUntilEnded polls until the migration, which was started after begin, has ended. It
// prints each change.
func (c *migrateCmd) waitUntilEnded(ctx context.Context, r api.MigrateReply, begin time.Time) (api.Migration, error) {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	var m api.Migration
	last := ""
	err := poll(ctx, func() (done bool, err error) {
		list, err := c.useClient().Migrations(ctx, api.Query{VM: r.VM, Since: begin})
		i := slices.IndexFunc(list, func(m api.Migration) bool { return m.Role == "source" && m.Attempt == r.Attempt })
		if err != nil || i < 0 {
			return false, err
		}
		m = list[i]
		if line := m.VMName + ": " + migrationState(m) + describeSpeed(m); line != last && m.Ended == nil {
			last = line
			writeRow(c.errOut, line)
		}
		return m.Ended != nil, nil
	})
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return m, fmt.Errorf("%w: the migration has not ended after %s; `headroom migrations` shows it", api.ErrConflict, c.timeout)
	case err == nil && m.Outcome != "moved":
		return m, fmt.Errorf("%w: %s stays on %s: %s: %s", api.ErrConflict, m.VMName, c.nameHost("this host"), m.Outcome, m.Reason)
	case err == nil && (m.MovedBack || strings.HasPrefix(m.Reason, api.ReasonMovedBack)): // agents up to b2f7c35 send only the text
		return m, fmt.Errorf("%w: %s has moved to %s, but %s", api.ErrConflict, m.VMName, m.To, m.Reason)
	}
	return m, err
}

func describeSpeed(m api.Migration) string {
	if m.SpeedBps == nil {
		return ""
	}
	return fmt.Sprintf(" at %.1f MiB/s", *m.SpeedBps/(1<<20))
}

func migrationSummary(m api.Migration) string {
	text := m.VMName + " runs on " + m.To
	if m.CopyS != nil {
		text += fmt.Sprintf("; copied in %.1f s", *m.CopyS) + describeSpeed(m)
	}
	if m.BlackoutMS != nil {
		text += fmt.Sprintf(", blackout %.0f ms", *m.BlackoutMS)
	}
	return text
}
