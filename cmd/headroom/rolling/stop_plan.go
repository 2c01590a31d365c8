package rolling

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"headroom/agent/api"
	"headroom/internal/shell"
)

// This file decides which guests Options.Stop covers. stop.go stops and starts them.

// PlannedStop is a guest that a run would shut down, and start again.
type PlannedStop struct {
	Name string `json:"name"`
	// Reason says why it cannot migrate.
	Reason    string  `json:"reason,omitempty"`
	DowntimeS float64 `json:"downtime_s"`
}

// previewDrain returns the dry run of a host's drain as it will be once the run has stopped the guests that it may.
// It notes these in the host's toStop.
func (c *Conductor) previewDrain(ctx context.Context, h *HostRecord, request api.DrainRequest) (api.DrainPlan, error) {
	plan, err := c.clientOf(h.Name).PreviewDrain(ctx, request)
	if h.toStop = nil; err != nil || plan.Fits {
		return plan, err
	}

	guests, err := c.clientOf(h.Name).Guests(ctx)
	if err != nil {
		return plan, err
	}

	for _, vm := range guests {
		if isBound(&plan, vm) {
			c.considerStop(h, &plan, vm)
		}
	}

	if len(h.toStop) > 0 {
		updateVerdicts(&plan)
	}

	return plan, nil
}

// isBound reports whether a guest would stay, however long the drain waits and however empty the other hosts are.
func isBound(plan *api.DrainPlan, vm api.VM) bool {
	if i := findMove(plan, vm); i >= 0 {
		m := plan.Moves[i]
		return m.To == "" && !isWaiting(m) && !m.LacksCapacity && !m.HasTimedOut && !plan.HA.Moves(vm.ID)
	}

	return vm.IsContainer && slices.Contains(listContainers(plan.Others), vm.Name)
}

func findMove(plan *api.DrainPlan, vm api.VM) int {
	return slices.IndexFunc(plan.Moves, func(m api.DrainMove) bool { return m.VM == vm.ID })
}

// considerStop takes a guest out of a plan, or says there why the run would not stop it.
func (c *Conductor) considerStop(h *HostRecord, plan *api.DrainPlan, vm api.VM) {
	guest := VMRecord{ID: vm.ID, Name: vm.Name, IsContainer: vm.IsContainer}
	isNamed := isNamedBy(vm, c.Stop...)
	refusal := whyNoStop(vm)

	remark := ""

	switch {
	case isNamed && refusal == "":
		h.toStop = append(
			h.toStop,
			StoppedGuest{VMRecord: guest, Control: vm.Control.Guest, IsUnderHA: vm.Control.IsUnderHA},
		)

		if i := findMove(plan, vm); i >= 0 {
			h.toStop[len(h.toStop)-1].whyBound = plan.Moves[i].Reason
		}

		removeGuest(plan, vm)
	case isNamed:
		remark = "--stop refuses " + vm.Name + ": " + refusal
	case refusal == "" && c.Before == nil:
		remark = "with --stop " + shell.Quote(cmp.Or(vm.VMID, vm.Name)) + ", the run shuts it down and starts it again"
	}

	if i := findMove(plan, vm); remark != "" && i >= 0 {
		plan.Moves[i].Reason += "; " + remark
	} else if remark != "" && isNamed {
		plan.Frozen = append(plan.Frozen, remark)
	}
}

// whyNoStop is empty for a guest that can be shut down and started again without harm.
func whyNoStop(vm api.VM) string {
	switch {
	case vm.Control == nil:
		return "its agent does not say how to stop it; upgrade that agent"
	case vm.Control.Validate() != nil:
		return vm.Control.Validate().Error()
	case vm.Control.Hazard != "":
		return vm.Control.Hazard
	case vm.State != "running" && vm.State != "blocked" && vm.State != "shutting down":
		return "it is " + vm.State + ", and so cannot shut down"
	}

	return ""
}

func removeGuest(plan *api.DrainPlan, vm api.VM) {
	plan.Moves = slices.DeleteFunc(plan.Moves, func(m api.DrainMove) bool { return m.VM == vm.ID })

	if plan.Others != nil && vm.IsContainer {
		isSame := func(g api.OtherGuest) bool { return g.Kind == containerKind && g.Name == vm.Name }
		if i := slices.IndexFunc(plan.Others.Running, isSame); i >= 0 {
			plan.Others.Running = slices.Delete(plan.Others.Running, i, i+1)
		}
	}

	if ha := plan.HA; ha != nil && len(ha.Hindering) == len(ha.Obstacles) {
		if i := slices.Index(ha.Hindering, vm.ID); i >= 0 {
			ha.Obstacles, ha.Hindering = slices.Delete(ha.Obstacles, i, i+1), slices.Delete(ha.Hindering, i, i+1)
		}
	}
}

// updateVerdicts follows removeGuest.
func updateVerdicts(plan *api.DrainPlan) {
	isClear := len(listRunning(plan.Others))+len(plan.Frozen) == 0
	plan.Fits = isClear && !slices.ContainsFunc(plan.Moves, func(m api.DrainMove) bool { return m.To == "" })

	if plan.HA != nil {
		stays := func(m api.DrainMove) bool { return m.To == "" && !plan.HA.Moves(m.VM) }
		plan.HA.Fits = isClear && len(plan.HA.Obstacles) == 0 && !slices.ContainsFunc(plan.Moves, stays)
	}
}

// planStops also makes sure that ssh and the platform's tool find each guest.
func (c *Conductor) planStops(ctx context.Context, plan *HostPlan) {
	for _, guest := range plan.record.toStop {
		_, err := c.readStatus(ctx, plan.record, guest)
		if err == nil {
			err = c.checkDevices(ctx, plan.record, guest)
		}

		plan.addObstacle(err)
		plan.Stops = append(
			plan.Stops,
			PlannedStop{Name: guest.Name, Reason: guest.whyBound, DowntimeS: c.estimate(0).Seconds()},
		)
	}
}

// checkDevices refuses a guest that would start without a device that it has now.
func (c *Conductor) checkDevices(ctx context.Context, h *HostRecord, guest StoppedGuest) error {
	command := guest.Control.FormatListPassingDevices()
	if command == "" {
		return nil
	}

	output, err := c.runForGuest(ctx, h, guest, command)
	if err == nil && output != "" {
		return fmt.Errorf(
			"--stop refuses %s: it has a device that its definition lacks; attach that with --config too",
			guest.Name,
		)
	}

	return err
}

func isNamedBy(vm api.VM, patterns ...string) bool {
	guest := VMRecord{ID: vm.ID, Name: vm.Name}

	return guest.matchesAny(patterns) || vm.VMID != "" && slices.Contains(patterns, vm.VMID)
}

// reportUnmatchedStops only warns, since the same command may serve a month in which a guest is off.
func (c *Conductor) reportUnmatchedStops(ctx context.Context) {
	unmatched := slices.Clone(c.Stop)

	for _, m := range c.listAwake() {
		if len(unmatched) == 0 {
			return
		}

		guests, err := c.clientOf(m.Name).Guests(ctx)
		if err != nil { // the guest may run there
			return
		}

		for _, vm := range guests {
			unmatched = slices.DeleteFunc(unmatched, func(pattern string) bool { return isNamedBy(vm, pattern) })
		}
	}

	for _, pattern := range unmatched {
		c.report("", "--stop "+shell.Quote(pattern)+" matches no running guest")
	}
}
