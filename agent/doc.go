// Package agent is the agent of one host. It creates the parts of the program, connects
// them, and plans.
//
//	vms -> planner -> peers -> driver
//
// In each planning round the agent forecasts the demand of its VMs (package vms), lets package planner decide,
// probes other hosts (package peers), and hands the VM to the driver of its platform (platforms.go). Operators'
// commands (orders), decisions (records) and events have packages too, and package socket answers requests
// about all of them.
//
// Agent.Run starts all goroutines and waits for them. The following ones make decisions,
// and each owns its state:
//
//   - the loop (loop.go, planning.go) samples the VMs and plans
//   - the driver runs migrations, and is the only one that changes a VM's run state
//   - the inventory (inventory.go) lists the hypervisor's domains
//   - the drain (internal/drain) plans how this host is emptied
//   - the return (internal/returns) brings VMs back after a drain
//   - sleep and wake (internal/power) power this host off, and wake others
//
// The loop never waits for the hypervisor or another host. It publishes an immutable snapshot (view.go), from
// which probes and requests are answered. Everything else reaches the loop by channels.
//
// A host plans nothing while data are missing, and its status says which. If the agent
// dies, VMs keep running. A copy through its tunnel fails, and that VM stays on its source.
//
// Only the program and tests may import this package.
package agent
