package power

import (
	"path/filepath"

	"headroom/agent/host"
)

// The agent asks Xen itself for the domains that libvirt does not list. The last check before the power-off has no
// access to Xen's devices, and finds a domain by its QEMU or by the backends of its disks and network cards.

// servesXenDomain reports whether a process may be the QEMU of one of the host's VMs, whose PIDs libvirt does not tell.
func servesXenDomain(process host.Process) bool {
	return process.ReadArguments().FindOption("-xen-domid") != ""
}

// findXenBackend returns a device that this host provides to a guest, such as vif-7-0; empty: there is none.
func (m *Machine) findXenBackend() string {
	devices, _ := filepath.Glob(m.findPath("sys/bus/xen-backend/devices/*-[1-9]*-*")) // the pattern is valid
	if len(devices) == 0 {
		return ""
	}
	return filepath.Base(devices[0])
}
