// Package managers tests headroom on the platforms that have a manager of their own.
//
// incus_test.go runs the package on a real cluster of Incus, which package tests/machines makes. clusters_test.go and
// mock_test.go judge rates on the MOCK of Proxmox VE; tests/proxmox/README.md defines them. That package has the
// situations and random clusters that need no rate, and a release runs those there.
//
// The tests run only for a release: see tests/safety/README.md.
package managers
