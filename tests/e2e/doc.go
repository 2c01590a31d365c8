// Package e2e tests the built program end to end on real hypervisors in a lab: with real
// libvirt, QEMU, eBPF, Serf, Badger and mutual TLS.
//
// The package needs what the lab needs (root, libvirt and QEMU). If something is missing,
// the tests are skipped and say why.
//
// All tests share one lab and run one after another, because some measure CPU time. .ci/test lists the
// others, and runs them in further processes at the same time.
package e2e
