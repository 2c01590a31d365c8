// Package storage tests headroom on real Ceph and NFS while they stall, fill and are flooded, and compares its verdicts
// on a host's reboot with what that reboot does to a client of Ceph.
//
// The agents have the default settings, and libvirt and QEMU are real. The guests' CPUs are emulated, and slow disks
// and uplinks are throttled ones. Each test has a lab of its own, and plays each of its cases once.
// The tests run only for a release: see tests/safety/README.md.
package storage
