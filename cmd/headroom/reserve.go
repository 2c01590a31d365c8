package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
	"headroom/internal/units"
)

// reserveCmd holds room, lists what is held, or releases it.
type reserveCmd struct {
	*env
	request     api.ReserveRequest
	memory      *memoryFlag
	from, until momentValue
	lasts       time.Duration
	release     bool
}

const reserveLong = `Reserve capacity for expected growth. Without a name, list the reservations of all hosts.

Without --vm this host keeps cores and memory free in addition to what its VMs need. The
memory is set aside at once. With --vm, --cores is the total that this local VM will need,
and the reservation follows it when headroom moves it.

The planner counts the cores as demand, and frees the capacity before the reservation
starts, as far as the agent's mode allows. A reservation survives restarts, ends within a
year, and replaces one of the same name on this host.

The list includes the memory that guests keep while they are off. --release frees it until
that guest has run again.`

func (c *reserveCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "reserve [NAME]", Short: "Reserve capacity on this host or for a VM, or list the reservations", Long: reserveLong,
		Example: "  headroom reserve closing --vm db1 --cores 6 --from '2027-01-31 18:00' --for 12h\n" +
			"  headroom reserve launch --cores 8 --memory 32G --until 'Fri 18:00'\n  headroom reserve\n  headroom reserve launch --release",
		RunE: c.run,
	}
	f := cmd.Flags()
	f.Float64Var(&c.request.Cores, "cores", 0, "`number` of cores")
	c.memory = addMemoryFlag(f, &c.request.MemoryMiB)
	cmd.Args = c.memory.allowUnit(cli.RangeArgs(0, 1))
	f.StringVar(&c.request.VM, "vm", "", "`VM` that will need the cores")
	f.Var(&c.from, "from", "when it begins, such as 22:00, 'tomorrow 02:00', 'Sat 22:00' or '2027-01-31 22:00' (default: now)")
	f.Var(&c.until, "until", "when it ends; 06:00, 'Mon 06:00' and +2h count from its beginning")
	cli.AddDuration(f, &c.lasts, "for", 0, "how long it lasts, instead of --until")
	f.StringVar(&c.request.Reason, "reason", "", "`text` that the list shows")
	f.BoolVar(&c.release, "release", false, "end the reservation or slot of that name, or free the place of a guest that is off")
	return cmd
}

func (c *reserveCmd) run(cmd *cobra.Command, args []string) error {
	describes := c.request != api.ReserveRequest{} || !c.from.IsZero() || !c.until.IsZero() || c.lasts > 0
	var r api.Reservation
	args, err := c.memory.takeUnit(args)
	switch {
	case err != nil:
	case len(args) == 0 && (describes || c.release):
		return fmt.Errorf("%w: give the name of the reservation", cli.ErrUsage)
	case len(args) == 0, (args[0] == "list" || args[0] == "ls") && !describes && !c.release:
		return c.listReservations(cmd.Context())
	case c.release && describes:
		return fmt.Errorf("%w: --release takes only the name", cli.ErrUsage)
	case c.release:
		r, err = c.releaseHold(cmd.Context(), args[0])
		if errors.Is(err, api.ErrNotFound) {
			r, err = c.releaseByVMID(cmd.Context(), args[0], err)
		}
	default:
		r, err = c.holdCapacity(cmd.Context(), args[0])
	}
	if err != nil {
		return err
	}
	return c.printResult(r, func(w *tabwriter.Writer) {
		if c.release {
			cli.WriteRow(w, r.Name+" on "+r.Host+" is released")
		} else {
			writeReservations(w, r)
			cli.WriteRow(w, "It is valid from "+describeMoment(r.From)+" until "+describeMoment(r.Until)+".")
		}
	})
}

func (c *reserveCmd) releaseHold(ctx context.Context, name string) (api.Reservation, error) {
	if err := c.goToReservation(ctx, name); err != nil {
		return api.Reservation{}, err
	}
	return c.useClient().Release(ctx, name)
}

func (c *reserveCmd) holdCapacity(ctx context.Context, name string) (api.Reservation, error) {
	r := c.request
	if c.until.IsZero() == (c.lasts == 0) {
		return api.Reservation{}, fmt.Errorf("%w: a reservation needs an end: give either --until or --for", cli.ErrUsage)
	}
	if math.IsNaN(r.Cores) || math.IsInf(r.Cores, 0) {
		return api.Reservation{}, fmt.Errorf("%w: --cores must be a number", cli.ErrUsage)
	}
	from := cmp.Or(c.from.Time, time.Now())
	r.Name, r.From, r.Until = name, &from, from.Add(c.lasts)
	if !c.until.IsZero() {
		r.Until = c.until.countFrom(from)
	}
	if r.VM == "" {
		if err := c.requireHost(ctx, "a reservation without --vm"); err != nil {
			return api.Reservation{}, err
		}
		return c.useClient().Reserve(ctx, r)
	}
	return sendVMCommand(ctx, c.env, r.VM, func(client *api.Client, ctx context.Context, vm string) (api.Reservation, error) {
		r.VM = vm
		return client.Reserve(ctx, r)
	})
}

func (c *reserveCmd) listReservations(ctx context.Context) error {
	all, err := c.useClient().Reservations(ctx)
	if err != nil {
		return err
	}
	return c.printResult(all, func(w *tabwriter.Writer) {
		writeReservations(w, all.Items...)
		cli.WriteGaps(w, describeUnreachable(all.Silent))
	})
}

var reservationColumns = display.Columns[api.Reservation]{
	{Head: "NAME", Cell: func(r api.Reservation) string { return r.Name }},
	{Head: "HOST", Cell: func(r api.Reservation) string { return r.Host }},
	{Head: "FOR", Cell: func(r api.Reservation) string { return r.Purpose() }},
	{Head: "CORES", Cell: func(r api.Reservation) string { return units.FormatCores(r.Cores) }},
	{Head: "MEMORY(MiB)", Cell: func(r api.Reservation) string { return display.MiB(r.MemoryMiB) }},
	{Head: "FROM", Cell: func(r api.Reservation) string { return display.Time(r.From) }},
	{Head: "UNTIL", Cell: func(r api.Reservation) string { return display.Time(r.Until) }},
	{Head: "NOTE", Cell: func(r api.Reservation) string { return display.OrAbsent(display.JoinNotes(r.Problem, r.Reason)) }},
}

func writeReservations(w io.Writer, list ...api.Reservation) {
	writeTableOr(w, reservationColumns.Tabulate(list, display.GapsInVerdict), "Nothing is reserved.")
}
