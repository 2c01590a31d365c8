package planner

import (
	"fmt"
	"slices"
	"time"
)

// RefusalKind says which rule stands against a migration. Clients and records
// depend on the words: do not change or reorder them.
type RefusalKind string

// The kinds of refusal.
const (
	RefuseMissingData  RefusalKind = "missing-data"   // an input is not measured or malformed
	RefuseSameHost     RefusalKind = "same-host"      // the VM runs there already
	RefuseUnreachable  RefusalKind = "unreachable"    // the host does not answer
	RefuseStale        RefusalKind = "stale"          // the digest or offer is too old
	RefuseDraining     RefusalKind = "draining"       // the destination is being drained
	RefuseUnhealthy    RefusalKind = "unhealthy"      // the destination or its storage answers too late
	RefuseCPU          RefusalKind = "cpu"            // the destination's cores would be too full
	RefuseMemory       RefusalKind = "memory"         // the destination has too little free memory
	RefuseTraffic      RefusalKind = "traffic"        // the destination's disks or networks would be too full
	RefuseSlots        RefusalKind = "slots"          // other hosts show more room in their digests
	RefuseCPUModel     RefusalKind = "cpu-model"      // the destination lacks the VM's CPU model
	RefuseMachineType  RefusalKind = "machine-type"   // the destination's QEMU lacks the VM's machine type
	RefuseHardware     RefusalKind = "hardware"       // the destination lacks CPU features or firmware that the VM uses
	RefusePool         RefusalKind = "pool"           // the destination lacks a storage pool
	RefuseDisk         RefusalKind = "disk"           // a disk is not proven to be the same there
	RefuseNetwork      RefusalKind = "network"        // the destination lacks a network
	RefuseNUMA         RefusalKind = "numa"           // the destination lacks NUMA nodes, CPUs, or memory on them
	RefusePinned       RefusalKind = "pinned"         // the VM is pinned to another host
	RefuseAffinity     RefusalKind = "affinity"       // the VM must stay with another one
	RefuseAntiAffinity RefusalKind = "anti-affinity"  // the VM must not run there, or not with a VM there
	RefuseCooldown     RefusalKind = "cool-down"      // the VM moved too recently
	RefuseReturn       RefusalKind = "return"         // the VM left that host too recently
	RefuseBackoff      RefusalKind = "back-off"       // the same move was refused or failed lately
	RefuseBusy         RefusalKind = "busy"           // a backup or another job runs
	RefuseUnmovable    RefusalKind = "unmovable"      // the VM can never be migrated
	RefuseNoGuard      RefusalKind = "no-guard"       // nothing would keep the VM from running on two hosts
	RefuseConcurrency  RefusalKind = "concurrency"    // the destination receives as many VMs as allowed
	RefuseDistance     RefusalKind = "distance"       // the round trip is too long
	RefuseNoConverge   RefusalKind = "not-converging" // the copy would not finish
	RefuseBlackout     RefusalKind = "blackout"       // the predicted blackout is too long
	RefuseGain         RefusalKind = "gain"           // the move is not worth its cost
	RefuseRejected     RefusalKind = "rejected"       // an operator rejected the move
	RefusePaused       RefusalKind = "paused"         // operators paused the cluster
	RefuseNoPlace      RefusalKind = "no-place"       // the plan of the drain has no host for the VM, or another one
	RefuseQuietHours   RefusalKind = "quiet-hours"    // the host has quiet hours
	RefuseMode         RefusalKind = "mode"           // the mode leaves the migration to an operator
	RefuseFailover     RefusalKind = "failover"       // the cluster would lose N+1
	RefuseBackup       RefusalKind = "backup"         // no backup job would cover the VM there
)

// RefusalKinds returns all kinds, in the order above.
func RefusalKinds() []RefusalKind {
	return []RefusalKind{
		RefuseMissingData, RefuseSameHost, RefuseUnreachable, RefuseStale, RefuseDraining, RefuseUnhealthy,
		RefuseCPU, RefuseMemory, RefuseTraffic, RefuseSlots, RefuseCPUModel, RefuseMachineType,
		RefuseHardware, RefusePool, RefuseDisk, RefuseNetwork, RefuseNUMA, RefusePinned,
		RefuseAffinity, RefuseAntiAffinity, RefuseCooldown, RefuseReturn, RefuseBackoff, RefuseBusy,
		RefuseUnmovable, RefuseNoGuard, RefuseConcurrency, RefuseDistance, RefuseNoConverge,
		RefuseBlackout, RefuseGain, RefuseRejected, RefusePaused, RefuseNoPlace, RefuseQuietHours,
		RefuseMode, RefuseFailover, RefuseBackup,
	}
}

// Refusal is one reason against a migration. Text completes the sentence "the VM
// stays: ..." or "the host refuses: ...".
type Refusal struct {
	Kind RefusalKind `json:"kind"`
	Text string      `json:"text"`
	// Rule is the kind of the owner's rule that refuses, where Kind stands for several: "host" or empty.
	Rule string `json:"rule,omitempty"`
}

// String returns kind and text.
func (r Refusal) String() string { return string(r.Kind) + ": " + r.Text }

// isLasting says whether the reason is independent of demand. It pays to wait longer
// before the host is asked again.
func (r Refusal) isLasting() bool {
	switch r.Kind {
	case RefuseMemory, RefuseCPUModel, RefuseMachineType, RefuseHardware, RefusePool, RefuseDisk, RefuseNetwork, RefuseNUMA, RefusePinned, RefuseAntiAffinity:
		return true
	}
	return false
}

// holdsForAnyVM says whether a host gives this refusal whichever VM it is asked about.
func (r Refusal) holdsForAnyVM() bool {
	switch r.Kind {
	case RefuseMissingData, RefuseSameHost, RefuseUnreachable, RefuseDraining, RefuseUnhealthy, RefuseConcurrency, RefusePaused:
		return true
	}
	return false
}

// RefusedDestination is a host that cannot take the VM, with all known reasons.
type RefusedDestination struct {
	Host     HostID    `json:"host"`
	Name     string    `json:"name,omitempty"`
	Refusals []Refusal `json:"refusals"`
	// Gain and Cost of the move there, if it was evaluated.
	Gain CoreSeconds `json:"gain_core_s,omitempty"`
	Cost CoreSeconds `json:"cost_core_s,omitempty"`
	// RetryAfter is how long the host does not want to be asked again; 0: it did not say.
	RetryAfter time.Duration `json:"retry_after_ns,omitempty"`
}

func refuse(k RefusalKind, format string, args ...any) Refusal {
	return Refusal{Kind: k, Text: fmt.Sprintf(format, args...)}
}

// refusalList gathers the reasons of a chain of hard rules.
type refusalList []Refusal

// addIf adds a refusal if a rule is broken.
func (l *refusalList) addIf(isBroken bool, k RefusalKind, format string, args ...any) {
	if isBroken {
		*l = append(*l, refuse(k, format, args...))
	}
}

func hasKind(rs []Refusal, k RefusalKind) bool {
	return slices.ContainsFunc(rs, func(r Refusal) bool { return r.Kind == k })
}
