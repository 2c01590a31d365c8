// Package packing answers questions about the capacity of a cluster, with the planner's scenarios, risk
// and rules: where a new VM should start ([Cluster.Place]), whether the cluster tolerates a host failure
// ([Cluster.CheckLosses]), where a host's VMs go in a drain ([Cluster.PackDrain]), and how many more
// fit on a host ([CountSlots]). [Cluster.FindSurplus] uses that check to find hosts that could be powered off,
// [Cluster.ChooseSleeper] which one goes to sleep now, and [Cluster.ChooseWake] which one is needed again.
//
// The first three share one check of a host (fit.go) and one packing (pack.go), so they cannot contradict each
// other. Only the load that they allow differs: a drain fills a host up to Policy.High by the present demand, a
// failover until it is overloaded for 1 % of the week, and a new VM starts on the best host however busy that is.
//
// Each host describes itself in a capacity report ([HostReport]), and any host can make a [Cluster] of these. Results
// are not binding. Capacity is reserved only by the host that has it, as a [Reservation].
//
// Last week's history is the estimate for the coming week: the scenario of a Monday noon is that of the next
// Monday noon.
//
// The package is pure. It builds on planner and predict, and imports neither bpf, mesh nor agent.
package packing
