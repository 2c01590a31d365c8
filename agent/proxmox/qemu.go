package proxmox

import (
	"context"
	"path"
	"slices"

	"headroom/agent/platform"
	"headroom/agent/safety"
	"headroom/internal/version"
)

// isEmulated reports whether a VM runs without KVM. For another architecture, that is the default. A node with arm64
// counts wrongly, but has no QEMU that is old enough to matter.
func isEmulated(config map[string]word) bool {
	if kvm, isSet := config["kvm"]; isSet {
		return kvm == "0"
	}

	return config["arch"] != "" && config["arch"] != "x86_64"
}

// firstSafeMirror is pve-qemu-kvm 10.2.1-1, which has QEMU's later fix as a patch. Proxmox VE 8 never got it.
var firstSafeMirror = safety.Release{10, 2, 1}

// needsQEMUVersion reports whether the safety of a VM's live migration depends on the version of its QEMU.
func (d *details) needsQEMUVersion() bool {
	return isEmulated(d.config) || d.check.classifyMirror(true) != safety.MirrorNothingSparse
}

// addQEMUVersion asks a running VM once for each of its processes. An unknown version counts as faulty.
func (m *Manager) addQEMUVersion(ctx context.Context, node string, g *guest, d *details) {
	if isContainer(g.reference()) || !d.needsQEMUVersion() {
		return
	}

	if old := m.detailsOf(g.id); old.pid == g.PID && old.qemuVersion != "" {
		d.qemuVersion = old.qemuVersion
		return
	}

	status, _ := getFromAPI[monitorStatus](ctx, m, guestPath(node, g.reference())+"/status/current")
	d.qemuVersion = status.Version
}

// checkQEMU adds to a running VM what the faults of its QEMU would do in a live migration.
func (d *details) checkQEMU(dom *platform.Domain, isReplicated bool) {
	if dom.State == platform.ShutOff || isContainer(dom.Reference) {
		return
	}

	if isEmulated(d.config) { // Proxmox VE sets memory in MiB, so no size avoids the fault
		safety.CheckEmulation(dom, safety.Emulation{QEMU: version.Parse(d.qemuVersion)})
	}

	build := safety.ParseQEMUBuild(d.qemuVersion)
	fault := safety.FindMirrorFault(build, d.check.classifyMirror(isReplicated))

	if fault != nil && build.Release != firstSafeMirror {
		fault.FixedIn = "Proxmox VE 9's pve-qemu-kvm " + firstSafeMirror.String()
		dom.MirrorFault = fault
	}
}

// classifyMirror takes a qcow2 or vmdk image to be as exposed as a replica, because its target may allow discard.
func (p *precondition) classifyMirror(isReplicated bool) safety.MirrorKind {
	for _, disk := range p.LocalDisks {
		isMirrored := disk.IsCD == 0 && disk.IsTPMState == 0 && disk.IsUnused == 0
		isSparse := slices.Contains([]string{".qcow2", ".vmdk"}, path.Ext(disk.Volume))
		hasReplica := isReplicated && disk.MayReplicate != 0

		if isMirrored && (isSparse || hasReplica) {
			return safety.MirrorChanges
		}
	}

	return safety.MirrorNothingSparse
}
