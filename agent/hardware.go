package agent

import (
	"context"
	"fmt"

	"headroom/agent/platform"
	"headroom/planner"
)

// plannerHardware returns a VM's hardware as it travels in a probe.
func plannerHardware(h *platform.Hardware) planner.Hardware {
	out := planner.Hardware{Type: h.Type, Arch: h.Arch, CPU: h.CPU, TPM: h.TPM}
	for _, f := range h.Files {
		out.Files = append(out.Files, planner.File(f))
	}
	for _, c := range h.Claims {
		out.Claims = append(out.Claims, planner.Claim(c))
	}
	return out
}

// hardwareOf is the inverse of plannerHardware, for the VM of a need.
func hardwareOf(need *planner.Need) platform.Hardware {
	h := &need.Hardware
	out := platform.Hardware{VM: string(need.VM), Type: h.Type, Arch: h.Arch, CPU: h.CPU, TPM: h.TPM}
	for _, f := range h.Files {
		out.Files = append(out.Files, platform.File(f))
	}
	for _, c := range h.Claims {
		out.Claims = append(out.Claims, platform.Claim(c))
	}
	return out
}

// compareHardware returns what a VM of another host would lack here.
func (a *Agent) compareHardware(ctx context.Context, need planner.Need) []string {
	problems := a.opts.Driver.CompareHardware(ctx, need.MachineType, hardwareOf(&need))
	if a.isNameTaken(need.VM, need.Name) {
		problems = append(problems, fmt.Sprintf("another VM has the name %s here: rename it (virsh domrename), or undefine it", need.Name))
	}
	return problems
}

// hasProcessorOf reports whether this host has the very processor that the VM of a need uses.
func (a *Agent) hasProcessorOf(need *planner.Need) bool {
	h := hardwareOf(need)
	return h.HasProcessor(a.processor())
}

// processor returns HostInfo.Processor as of the last inventory.
func (a *Agent) processor() string {
	if known := a.definitions.Load(); known != nil {
		return known.processor
	}
	return ""
}
