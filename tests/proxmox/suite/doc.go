// Package suite has the scenarios that run both on the mock of Proxmox VE and on a real cluster. They use only what an
// administrator has: the package, ssh, the tools of Proxmox VE, and a switch for each node's power. The agents keep
// their default settings.
//
// A scenario takes a remedy from headroom's output, and runs it as it is printed. Begin at scenarios in suite_test.go.
package suite
