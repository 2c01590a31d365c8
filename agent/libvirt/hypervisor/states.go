package hypervisor

import (
	"context"

	"headroom/agent/platform"
	"headroom/agent/safety"
	"headroom/internal/blocker"
	"headroom/internal/shell"
	"headroom/internal/version"
)

// checkState keeps a VM on this host unless its state is known to survive a migration.
func (d *Libvirt) checkState(ctx context.Context, dom *platform.Domain) {
	state := classifyState(dom)
	var has safety.Versions
	if state != safety.Running {
		info, _ := d.HostInfo(ctx) // an unknown version counts as too old
		has.Libvirt = version.Parse(info.Version)
		has.Machine = safety.ParseMachineVersion(dom.MachineType)
	}
	if err := d.dialect.states.Check(state, has, shell.QuoteGuest(dom.Name, dom.ID)); err != nil {
		dom.BlockMigration(err.Error())
	}

	if dom.State.Live() && dom.Hardware.Type == emulatedType {
		safety.CheckEmulation(dom, d.inspectEmulation(dom))
	}
}

// inspectEmulation needs the version of the process only if its machine type, a lower bound, is too old.
func (d *Libvirt) inspectEmulation(dom *platform.Domain) safety.Emulation {
	emulation := safety.Emulation{
		QEMU:      safety.ParseMachineVersion(dom.MachineType),
		MemoryKiB: d.pids.ReadMemoryKiB(dom.PID),
	}
	if emulation.LosesWrites() {
		emulation.QEMU = version.Parse(d.findQEMUVersion(dom))
	}
	return emulation
}

// checkRoomForToken refuses a VM whose migration would be aborted as soon as its token is written.
func checkRoomForToken(dom *platform.Domain) {
	if dom.Metadata.RulesProblem == "" && !dom.Metadata.HasRoomForToken() {
		tooLong := blocker.New(blocker.CannotMigrate, "its rules leave no room in its metadata for a migration's token")
		dom.AddBlocker(tooLong.WithRemedy("remove some with `headroom rules remove`"))
	}
}

func classifyState(dom *platform.Domain) safety.GuestState {
	switch dom.State {
	case platform.Running, platform.Blocked:
		return safety.Running
	case platform.ShutOff:
		return safety.ShutOff
	case platform.PMSuspended:
		return safety.Sleeping
	case platform.Crashed:
		return safety.Crashed
	case platform.Paused:
		return classifyPause(dom)
	}
	return safety.GuestState(dom.State)
}

func classifyPause(dom *platform.Domain) safety.GuestState {
	switch {
	case dom.Reason == platform.ReasonUser:
		return safety.Paused
	case dom.Reason == reasonIOError:
		return safety.IOError
	case isPausedByJob(dom):
		return safety.GuestState("paused (" + dom.Reason + ")")
	}
	return safety.Halted
}

// isPausedByJob reports whether libvirt will resume a VM without an operator.
func isPausedByJob(dom *platform.Domain) bool {
	return dom.State == platform.Paused && (dom.Incoming || !dom.StaysPaused())
}

// isInTransition reports whether a job or a migration is about to change the state of a VM. A drain waits for such a VM.
func isInTransition(dom *platform.Domain) bool {
	return isPausedByJob(dom) || dom.State == platform.Paused && dom.Metadata.Lease != ""
}
