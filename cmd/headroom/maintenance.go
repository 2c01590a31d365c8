package main

import (
	"context"
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
	"headroom/internal/names"
	"headroom/internal/units"
)

// showPlan prints what a drain would do. It fails if a VM would stay.
func (c *drainCmd) showPlan(ctx context.Context, r api.DrainRequest) error {
	endProgress := cli.ShowProgress(c.errOut, "Planning the drain")
	plan, err := c.useClient().PreviewDrain(ctx, r)
	endProgress()
	if err == nil {
		err = c.printResult(plan, func(w *tabwriter.Writer) { c.writePlan(w, &plan, r) })
	}
	if err == nil && !c.leavesToHA && !plan.Fits && plan.HA != nil && plan.HA.Fits {
		cli.WriteRow(c.errOut, "With --leave-to-ha, the drain succeeds once only those guests are left that HA's maintenance mode moves.")
	}
	fits := plan.Fits
	if c.leavesToHA && plan.HA != nil {
		fits = plan.HA.Fits
	}
	if err == nil && !fits && plan.HasTimedOut() {
		return fmt.Errorf("%w: it is unknown whether a drain would empty %s", api.ErrConflict, c.findTarget())
	}
	if err == nil && !fits {
		err = fmt.Errorf("%w: a drain would not empty %s", api.ErrConflict, c.findTarget())
	}
	return err
}

func (c *drainCmd) writePlan(w io.Writer, p *api.DrainPlan, r api.DrainRequest) {
	if len(p.Moves) == 0 {
		cli.WriteRow(w, "No VM runs on "+c.findTarget().String()+".")
	} else if leaving := writeDrainMigrations(w, p, c.findVMIDs()); leaving > 0 {
		writeDrainWindows(w, p, r)
	}
	for _, sentence := range c.applyOverrides(*p).Explain() {
		cli.WriteRow(w, sentence)
	}
	if c.verbose {
		for _, sentence := range p.ExplainRecords() {
			cli.WriteRow(w, sentence)
		}
	}
	if lines := describeOtherGuests(p.Others); len(lines) > 0 {
		cli.WriteRow(w, "A drain does not move these guests:")
		writeNotes(w, lines)
	}
	cli.WriteGaps(w, describeUnreachable(p.Silent))
	writeTerraformAdvice(w, p.Terraform)
}

// writeDrainMigrations returns how many VMs would leave; 0 if that is unknown.
func writeDrainMigrations(w io.Writer, p *api.DrainPlan, ids display.VMIDs) (leaving int) {
	cli.WriteTable(w, ids.LabelTable(display.DrainColumns.Tabulate(p.Moves, display.GapsInVerdict)).InCapitals())

	for _, m := range p.Moves {
		if m.To != "" {
			leaving++
		}
	}
	if p.HasTimedOut() {
		cli.WriteRow(w, "\nIt is unknown how many VMs would leave.")
		return 0
	}
	cli.WriteRow(w, fmt.Sprintf("\n%d of %d VMs would leave, in about %s.", leaving, len(p.Moves), display.Seconds(p.TakesS)))
	return leaving
}

func writeDrainWindows(w io.Writer, p *api.DrainPlan, r api.DrainRequest) {
	lasts := units.FormatDuration(time.Duration(p.ForS * float64(time.Second)))
	if r.EmptyBy == nil {
		cli.WriteRow(w, "During the next "+lasts+": "+p.Now.Describe()+".")
	} else {
		cli.WriteRow(w, "To be empty by "+describeMoment(*r.EmptyBy)+" and unavailable for "+lasts+": "+p.Now.Describe()+".")
	}
	switch {
	case r.ForS == 0:
	case p.Best.From.Equal(p.Now.From):
		cli.WriteRow(w, "No time within a week is clearly better than now.")
	default:
		cli.WriteRow(w, "The best "+lasts+" begin at "+p.Best.From.Local().Format("2006-01-02 15:04 (Monday)")+": "+p.Best.Describe()+".")
	}
}

// approveReturn tells every host that an operator wants the VMs back. Hosts take no commands from each other, so
// in modes other than auto the request of the VMs' home is not enough. A host that is missed lists its VMs as advised.
func (c *undrainCmd) approveReturn(ctx context.Context) error {
	if c.remoteAccess == nil {
		return nil
	}
	_, err := askEachHost(ctx, c.env, func(ctx context.Context, client *api.Client) (struct{}, error) {
		return struct{}{}, client.ApproveReturn(ctx, c.remoteAccess.host, api.ReturnApproval{DeleteSource: c.deleteSource})
	})
	return err
}

// bringBack asks for the VMs that left in a drain, and waits until each is here or stays away.
func (c *undrainCmd) bringBack(ctx context.Context) error {
	if err := c.approveReturn(ctx); err != nil {
		return err
	}
	r, err := c.useClient().BeginReturn(ctx)
	if err != nil {
		return err
	}
	log := &drainLog{env: c.env}
	err = poll(ctx, func() (done bool, err error) {
		r, err = c.useClient().Return(ctx)
		for _, vm := range r.VMs {
			if vm.State != api.ReturnWaits && vm.State != api.ReturnMoves {
				continue
			}
			log.writeOnce(display.JoinNotes(vm.Name+" "+string(vm.State), vm.Reason))
			break
		}
		return !r.Running, err
	})
	if err == nil && c.deleteSource {
		err = c.reportAllDeletions(ctx)
	}
	if err != nil {
		return err
	}

	if err := c.printResult(r, func(w *tabwriter.Writer) { c.writeReturn(w, r.VMs) }); err != nil {
		return err
	}
	return c.requireReturns(r.VMs)
}

func (c *undrainCmd) writeReturn(w io.Writer, vms []api.ReturningVM) {
	if len(vms) == 0 {
		cli.WriteRow(w, c.findTarget().String()+" accepts VMs; no VMs are waiting to return from a drain")
		return
	}

	table := display.ReturnColumns.Tabulate(vms, display.NoGaps)
	cli.WriteTable(w, c.findVMIDs().LabelTable(table).InCapitals())
}

// requireReturns fails if a guest that was asked for is still away. A script that reads the JSON migrates the advised
// guests itself, as the playbook for upgrades does.
func (c *undrainCmd) requireReturns(vms []api.ReturningVM) error {
	var away []string
	remedy := "remove the cause, and repeat the command"

	for _, vm := range vms {
		isAdvised := vm.State == api.ReturnAdvised
		if vm.State == api.ReturnDone || vm.State == api.ReturnSkipped || isAdvised && c.json {
			continue
		}

		away = append(away, vm.Name)
		if isAdvised && c.remoteAccess == nil {
			remedy = "for the advised ones, run `headroom undrain --return --on HOST` where you have an operator certificate"
		}
	}

	if len(away) == 0 {
		return nil
	}
	return fmt.Errorf("%w: not all VMs have returned (%s): %s", api.ErrConflict, names.ListFew(away), remedy)
}
