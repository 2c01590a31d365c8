// Package simulation runs fleets of 5 to 500 simulated agents in virtual time. The real
// planner decides which VMs move, and the real state machines of planner/negotiate move
// them. Clocks, disks, network, gossip and libvirt are simulated, and all of them fail.
//
// Run takes a Config and returns a Result, which depends only on the seed. For four minutes
// messages are lost, repeated and delayed, hosts lose each other, clocks are wrong, disks
// are slow or full, gossip is old or forged, and agents, libvirtd, QEMU and hosts die. Then
// the faults stop, and every migration has to end within a minute.
//
// The invariants are checked after each change; checks.go lists them. A violation names the
// invariant, the moment and the seed, and `go test -run TestSeeds -v -seed N` repeats it.
//
// The exhaustive search in tests/protocol/model visits every interleaving of few events; this package
// visits few interleavings of many. Both use the same model of libvirt and the same mutants, and
// package tests/protocol/model names the one kind of damage that neither counts.
//
// The package is for tests. It imports neither agent nor mesh, and
// nothing of the program may import it.
package simulation
