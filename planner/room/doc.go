// Package room answers questions about the room in a cluster, with the planner's scenarios, risk
// and rules: where a new VM should start ([Cluster.Place]), whether the VMs fit without a host
// ([Cluster.CheckLosses]), where they would go in a drain ([Cluster.PlanDrain]), and how many more
// fit on a host ([CountSlots]).
//
// Each host describes itself in a [Sheet], and any host can make a [Cluster] of these. An answer
// binds nobody. Room is promised only by the host that has it, as a [Hold].
//
// The last week stands for the coming one: the scenario of a Monday noon is that of the next Monday noon.
//
// The package is pure. Of this module it imports planner and predict.
package room
