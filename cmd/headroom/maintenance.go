package main

import (
	"context"
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"headroom/agent/api"
	"headroom/agent/units"
	"headroom/cmd/headroom/internal/words"
)

// showPlan prints what a drain would do. It fails if a VM would stay.
func (c *drainCmd) showPlan(ctx context.Context, namesBestTime bool) error {
	plan, err := c.useClient().PlanDrain(ctx, c.lasts, c.disks)
	if err == nil {
		err = c.printResult(plan, func(w *tabwriter.Writer) { writeDrainPlan(w, &plan, namesBestTime) })
	}
	if err == nil && !plan.Fits {
		err = fmt.Errorf("%w: a drain would not empty this host", api.ErrConflict)
	}
	return err
}

func writeDrainPlan(w io.Writer, p *api.DrainPlan, namesBestTime bool) {
	if len(p.Moves) == 0 {
		writeRow(w, "No VM runs on this host.")
		return
	}
	writeRow(w, "VM", "TO", "COPY", "WHY IT STAYS")
	leaving := 0
	for _, m := range p.Moves {
		writeRow(w, m.Name, words.OrAbsent(m.To), words.OptionalSeconds(m.CopyS), words.OrAbsent(m.Reason))
		if m.To != "" {
			leaving++
		}
	}
	writeRow(w, fmt.Sprintf("\n%d of %d VMs would leave, in about %s.", leaving, len(p.Moves), words.Seconds(p.TakesS)))
	lasts := units.FormatDuration(time.Duration(p.ForS * float64(time.Second)))
	if leaving > 0 {
		writeRow(w, "In the next "+lasts+": "+p.Now.Describe()+".")
	}
	switch {
	case !namesBestTime || leaving == 0:
	case p.Best.From.Equal(p.Now.From):
		writeRow(w, "No time within a week is clearly better than now.")
	default:
		writeRow(w, "The best "+lasts+" begin at "+p.Best.From.Local().Format("2006-01-02 15:04 (Monday)")+": "+p.Best.Describe()+".")
	}
	for _, why := range p.Frozen {
		writeRow(w, "No VM would leave at the moment: "+why+".")
	}
	writeSilent(w, p.Silent)
}

// bringBack asks for the VMs that left in the last drain, and waits until each is here or stays away.
func (c *undrainCmd) bringBack(ctx context.Context) error {
	r, err := c.useClient().BeginReturn(ctx)
	if err != nil {
		return err
	}
	last := ""
	err = poll(ctx, func() (done bool, err error) {
		r, err = c.useClient().Return(ctx)
		for _, vm := range r.VMs {
			if vm.State != api.ReturnWaits && vm.State != api.ReturnMoves {
				continue
			}
			if line := joinNotes(vm.Name+" "+string(vm.State), vm.Reason); line != last {
				last = line
				writeRow(c.errOut, line)
			}
			break
		}
		return !r.Running, err
	})
	if err != nil {
		return err
	}
	return c.printResult(r, func(w *tabwriter.Writer) {
		if len(r.VMs) == 0 {
			writeRow(w, "this host accepts VMs; none has left it in its last drain")
			return
		}
		writeRow(w, "VM", "FROM", "STATE", "WHY")
		for _, vm := range r.VMs {
			writeRow(w, vm.Name, vm.Host, string(vm.State), words.OrAbsent(vm.Reason))
		}
	})
}
