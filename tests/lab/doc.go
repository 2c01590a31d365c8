// Package lab runs several hypervisors on one machine, for tests and the demo.
// [Up] creates a lab, [Lab.CreateVM] starts a VM in it, and [Down] removes the lab.
//
// A host of the lab is a network, mount and UTS namespace. It has its own libvirtd,
// /etc/libvirt, /run, /var/{lib,cache,log}/libvirt and machine ID. The QEMU processes
// of a host run in a cgroup of their own. The CPU quota of that cgroup is the capacity
// of the host. libvirtd and the agent run in another cgroup, as on a real host with
// machine.slice. The hosts of a lab are connected by a bridge in a separate network
// namespace, so a lab does not touch the network of the machine or of other labs.
//
// A guest (package tests/lab/guest) has a demand for CPU that follows a script
// (package tests/lab/demand). It reports how much work it did and how much it lost.
//
// All state of a lab is stored under its name:
//
//	/run/headroom-lab/NAME       state, and mounts that keep the namespaces alive
//	/var/lib/headroom-lab/NAME   data directories of the hosts
//	cgroup headroom-lab/NAME     all processes
//
// A lab therefore exists without a process that owns it, and Down can remove it after
// any crash. A lab needs root, libvirtd, QEMU, util-linux and the Go toolchain, which
// builds the guest's program.
//
// The package starts no goroutine that outlives a call. Of this module it imports only
// its own subpackages, because the lab tests the agent from outside.
package lab
