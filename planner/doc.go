// Package planner decides for one host how many VMs it can still accept, which of its VMs should leave before
// contention, and where to.
//
// It has one objective. The risk of a host is the contention that its VMs would have together
// over scenarios (internal/risk). A VM moves if that lowers the risk of both hosts together by
// more than its cost. Both are in core-seconds: one second of one core that a VM needs and does
// not get. With StrategySpread a crowded host has a price too (strategy.go, spread.go).
//
// Demand has two models. Scenarios decide. Sums of quantiles (load.go, resources.go, far.go) give
// digests, outlooks, and the answers to older agents.
//
// One round goes through these steps:
//
//	BeginRound       source: which VMs could gain by leaving, and which peers to probe?
//	MakeOffer        destination: may the VM run here, and what do the VMs here need?
//	Round.Finish     source: which VM and which host gain most, and is it worth the cost?
//	EvaluateOutcome  source, some minutes later: was the prediction right?
//
// A new cost term belongs in cost.go. What makes a migration impossible or unsafe is a hard rule: in
// eligibility.go (of the VM), offer.go (of the destination) or peers.go (of its digest).
//
// attended.go has the rounds behind the cluster's plan, which an operator approves.
//
// A drain follows a plan from package room, which asks drain.go why a VM stays. released.go has what is kept only
// for programs that were written against a release.
//
// All functions are pure. Time and random numbers are arguments, and no argument
// is changed, so the same arguments give the same decision on every host.
//
// A decision to move reserves nothing. Before a destination grants a lease, it
// must call MakeOffer again with its present leases. Gossip only narrows the
// choice of peers. A host that lacks any data moves no VM and accepts none.
//
// The package may import predict, its own subpackages and the standard library, and nothing else of
// this module. Tests need neither hypervisor nor network.
package planner
