package sites

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"headroom/agent/api"
)

// playCancelledDrain cancels a migration. Its VM must stay until the operator drains again.
func (j *judge) playCancelledDrain(h *Host) {
	plan := j.previewDrain(h, "")
	Ask[api.Drain](h, "PUT /drain", api.DrainRequest{})
	time.Sleep(500 * time.Millisecond)
	if countLeaving(&plan) > 0 {
		running := slices.DeleteFunc(j.ListMigrations(), func(m api.Migration) bool { return m.From != h.Name || m.Ended != nil })
		if len(running) == 0 {
			j.report(BrokenPreview, "the drain of %s has not begun at once", h.Name)
			return
		}
		vm := running[0].VM
		Ask[json.RawMessage](h, "DELETE /vms/"+vm+"/migrate", nil)
		h.awaitDrain(quietTime, j.checkRules)
		if j.Where(vm) != h.Name {
			j.report(RuleBroken, "the migration of %s was cancelled, and it runs on %q", vm, j.Where(vm))
		}
	}
	Ask[api.Drain](h, "PUT /drain", api.DrainRequest{})
	h.awaitDrain(quietTime, j.checkRules)
	if plan.Fits { // else another VM may get the capacity
		j.checkDrained(h, &plan, false)
	}
}

// playDrainOfAll is the monthly maintenance of a host with local disks and shut-off VMs.
func (j *judge) playDrainOfAll(h *Host) {
	j.movesDisks = true
	j.previewedAt = time.Now()
	plan := h.AskDryRun("with_disks=true&offline=true")
	j.noteConcessions(&plan)
	j.returnAfter(func() {
		Ask[api.Drain](h, "PUT /drain", api.DrainRequest{WithDisks: true, Offline: true})
		state := h.awaitDrain(quietTime, j.checkRules)
		j.Previews++
		isExact := !j.noteReplanning(h, &plan)
		for _, m := range plan.Moves {
			if at := j.Locate(m.Name); at != cmp.Or(m.To, h.Name) && (isExact || at == h.Name || j.FindHost(at) == nil) {
				j.report(BrokenPreview, "the dry run of %s said %s; the VM is on %q, and the drain says %q", h.Name, formatJSON(m), at, state.Note)
			}
		}
		if state.Done() != plan.Fits && (isExact || plan.Fits) {
			j.report(Contradiction, "the dry run of %s said %s, and the drain says %s", h.Name, formatJSON(plan.Moves), formatJSON(state))
		}
		j.World.PruneImages(h.Name)
		h.ApproveReturn()
	}, h)
	j.movesDisks = false
	for _, vm := range h.VMs {
		if !vm.IsOff {
			continue
		}
		if !slices.ContainsFunc(plan.Moves, func(m api.DrainMove) bool { return m.Name == vm.Name }) {
			j.report(WrongReason, "the dry run of %s leaves out %s", h.Name, vm.Name)
		}
		if at := j.Locate(vm.Name); at != h.Name {
			j.report(NotHome, "%s is defined on %q; the return said %s", vm.Name, at, formatJSON(Ask[api.Return](h, "GET /drain/return", nil)))
		}
	}
}
