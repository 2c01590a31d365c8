package sites

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/rolling"
)

// finish runs the command, and applies each remedy. awaitOther returns once no other run is unfinished.
func (o *RollingOperator) finish(awaitOther func()) {
	const maxStops = 3
	r := o.rig
	for stops := 1; ; stops++ {
		result, err := o.NewConductor().Run(context.Background())
		if err == nil && len(o.flags.Skipped) == 0 {
			return
		}
		r.site.T.Log(result, err)
		stop, isStop := errors.AsType[*rolling.StopError](err)
		if err == nil {
			err = o.returnToSkipped(result.Notes)
		} else if isStop && stops < maxStops && r.Fault.NeedsOperator() {
			err = o.followRemedy(stop)
		}
		if err != nil {
			r.InSite(func() { r.Stuck = err.Error() })
			return
		}
		awaitOther()
	}
}

// followRemedy does what a run has printed. It fails if that names nothing that helps.
func (o *RollingOperator) followRemedy(stop *rolling.StopError) (err error) {
	r, aborts := o.rig, false
	says := func(text string) bool { return strings.Contains(stop.Error(), text) }
	r.InSite(func() {
		r.Stops++
		h := r.site.FindHost(stop.Host)
		isFaulty := h != nil && (h == r.failing && says("fix that") || h == r.broken && says("boot or reboot the host"))
		switch {
		case isFaulty && o.choice%3 == 1 && says("--skip "+h.Name):
			r.skipped, o.flags.Skipped = h, []string{h.Name}
		case isFaulty:
			r.repairHost(h)
			aborts = o.choice%3 == 2 && says("--abort")
		case says("--accept quorum "):
			o.flags.Accepted = append(o.flags.Accepted, "quorum")
		case says("bring more voters online"):
			r.votes.isOneDown.Store(false)
		case says("a later --until"):
			o.flags.Until = time.Now().Add(time.Hour)
		case says("dongle would stay") && says("HEADROOM_STAYING_VMS"):
			if r.prepared[h.Name] || len(h.ListVMs()) <= len(h.VMs) {
				r.Unsafe = append(r.Unsafe, h.Name+" was left half drained, or without --after")
			}
			o.setCommands(r.restartStaying)
		case r.deadVM != "" && says(r.deadVM) && says("--allow-stopped") && says("clear its alarms as `headroom health` says"):
			o.handleDeadVM()
		case r.Fault != SecondOperator:
			err = fmt.Errorf("no remedy applies: %w", stop)
		}
	})
	if aborts {
		_, err = o.NewConductor().Abort(context.Background())
	}
	return err
}

func (r *RollingRig) repairHost(h *Host) {
	if h == r.broken {
		r.upAt[h] = time.Now().Add(time.Minute)
	}
	r.failing, r.broken, r.skipped = nil, nil, nil
}

// returnToSkipped repairs the skipped host, follows the run's note about it, and prepares a run for it alone.
func (o *RollingOperator) returnToSkipped(notes []string) error {
	r, h := o.rig, o.rig.skipped
	if !strings.Contains(fmt.Sprint(notes), "headroom undrain --return --on "+h.Name) {
		return fmt.Errorf("no note about %s: %v", h.Name, notes)
	}
	r.InSite(func() { r.repairHost(h) })
	time.Sleep(3 * time.Minute)
	r.InSite(func() {
		h.ApproveReturn()
		h.BringBack()
	})
	o.flags.Hosts, o.flags.Skipped = o.flags.Skipped, nil
	return nil
}

// restartStaying is the guide's recipe for VMs that cannot leave.
func (r *RollingRig) restartStaying(host rolling.Target, isBefore bool) {
	for _, vm := range host.StayingVMs {
		switch {
		case !r.site.vms[vm].IsPinned:
			r.Unsafe = append(r.Unsafe, vm+" was to be stopped, although it can migrate")
		case isBefore:
			r.site.FindHost(host.Name).destroyVM(vm)
		default:
			r.site.FindHost(host.Name).AddVM(r.site.vms[vm])
		}
	}
}

func (o *RollingOperator) handleDeadVM() {
	r := o.rig
	if o.choice%2 == 0 {
		r.deadHome.AddVM(r.site.vms[r.deadVM])
	} else {
		o.flags.AllowedStopped = []string{r.deadVM}
	}
	for _, h := range r.site.Hosts {
		Ask[api.Health](h, "DELETE /health/alarms", nil)
	}
	r.deadVM = ""
}

func (h *Host) destroyVM(name string) {
	if err := h.driver.Destroy(context.Background(), name); err != nil {
		h.site.T.Error(err)
	}
}
