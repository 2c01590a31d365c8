// Package sites plays whole agents on simulated hypervisors in virtual time, and asks them only through
// their sockets. The network between them has neither delay nor loss.
//
// A [Scenario] is a site and what its operator does. [Draw] makes one from a seed, and [Play] judges it by
// invariants: a preview comes true, answers agree, no rule is broken, a VM that stays is named with its true
// reason, and all comes to rest. [Shrink] makes a scenario that fails small enough to read. Tests of single
// situations begin at [Run].
//
// Uneven, [Sleeping] and [Messy] sites test load balancing, sleep, and incidents such as crashes. On all of
// them, each optional migration is judged by the ground truth: see [HarmfulMigration].
//
// The table in random_test.go has every kind of random site, for CI and for releases.
package sites
