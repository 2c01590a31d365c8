package hypervisor

import (
	"headroom/agent/platform"
	"headroom/agent/safety"
	"headroom/internal/guestspec"
)

// checkMirror notes if a live copy of a VM's local disks would lose writes. The disks must have been identified.
// A paused VM is no exception, because it can be resumed before the mirror starts.
func (d *Libvirt) checkMirror(dom *platform.Domain) {
	kind := classifyMirror(dom)
	if kind != safety.MirrorNothingSparse {
		dom.MirrorFault = safety.FindMirrorFault(safety.ParseQEMUBuild(d.findQEMUVersion(dom)), kind)
	}
}

// classifyMirror goes by the worst disk, because libvirt copies all disks of a VM incrementally if one is an overlay.
func classifyMirror(dom *platform.Domain) safety.MirrorKind {
	kind := safety.MirrorNothingSparse

	for _, disk := range dom.CopiedDisks() {
		switch {
		case disk.ReadOnly: // the agents send it
		case disk.File != nil && disk.File.Backing != "":
			return safety.MirrorChanges
		case disk.Image.Format != guestspec.FormatRaw:
			kind = safety.MirrorWholeImages
		}
	}

	return kind
}

// findQEMUVersion returns that of a VM's process, which is not the installed one after an update. The log serves an
// agent that may not inspect the process.
func (d *Libvirt) findQEMUVersion(dom *platform.Domain) string {
	if version := d.qemuVersions.Find(d.pids.ProcDir, dom.PID); version != "" {
		return version
	}

	return findStartedVersion(d.o.LogDir, dom.Name)
}
