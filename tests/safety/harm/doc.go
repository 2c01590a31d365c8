// Package harm migrates VMs in situations that real sites have. In some the VM must migrate. In others it must stay,
// with a reason that names the blocker, and must migrate once the advised remedy is applied. In the rest something
// breaks during the migration, and the VM may do either, unharmed.
//
// The guests are emulated, and migrate between two real libvirt hosts on one machine. Each writes numbered records to
// a disk on shared storage. Every record must be present afterwards, and the guest's TCP connection must survive.
// A password is planted in definitions and settings, and must appear in no log, output or metric.
//
// harm_test.go has a test for each list of situations, play.go plays one situation, and decision.go judges it.
// The tests run only for a release: see tests/safety/README.md.
package harm
