package sites

import (
	"fmt"
	"slices"
	"time"

	"headroom/agent/api"
)

func (j *judge) deleteRunner(vm VMSpec) bool {
	if !vm.IsRunner || !j.World.DeleteVM(vm.Name) {
		return false
	}
	j.deleted = append(j.deleted, vm.Name)
	return true
}

// replaceRunners deletes one runner on each host, and creates an equal one. So what fits where stays the same.
func (j *judge) replaceRunners(hosts ...*Host) {
	for _, h := range hosts {
		for _, vm := range h.ListVMs() {
			if j.deleteRunner(vm) {
				vm.Name = fmt.Sprintf("runner%03d", len(j.deleted))
				h.AddVM(vm)
				break
			}
		}
	}
}

// playDrainInChurn deletes a runner during its copy, and replaces those of the other hosts. None may count as lost.
func (j *judge) playDrainInChurn(h *Host) {
	const step, churnSteps = 500 * time.Millisecond, 240
	plan := j.previewDrain(h, "")
	others := withoutItem(j.Hosts, slices.Index(j.Hosts, h))
	listAlarms := h.WatchAlarms()
	Ask[api.Drain](h, "PUT /drain", api.DrainRequest{})
	hasDeleted := false
	for i := range churnSteps {
		time.Sleep(step)
		layout := j.World.Layout()
		for _, vm := range h.ListVMs() {
			if isCopied := layout[vm.Name] != h.Name; isCopied && !hasDeleted {
				hasDeleted = j.deleteRunner(vm)
			}
		}
		if i%(churnSteps/4) == 0 {
			j.replaceRunners(others...)
		}
	}
	state := h.awaitDrain(quietTime, j.checkRules)
	if alarms := listAlarms(); state.LostVMs != "" || len(alarms) > 0 {
		j.report(WrongReason, "after deletions, %s calls %q lost, and its alarms are %q", h.Name, state.LostVMs, alarms)
	}
	if plan.Fits { // else another VM may get the capacity
		j.checkDrained(h, &plan, false)
	}
}
