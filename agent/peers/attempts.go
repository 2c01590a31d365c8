package peers

import (
	"context"
	"sync"

	"headroom/planner"
)

const (
	// maxKnownAttempt keeps a compromised host from making a VM's attempt number overflow.
	maxKnownAttempt = 1 << 32
	maxKnownVMs     = 4096
)

// knownAttempts has the highest attempt of each VM that an offer has named. The number in a VM's metadata goes back when
// the VM is restored from a backup, and a destination refuses an attempt that does not exceed its own record.
type knownAttempts struct {
	mu   sync.Mutex
	byVM map[planner.VMID]planner.Attempt // guarded by mu
}

func (k *knownAttempts) noteOffer(vm planner.VMID, attempt planner.Attempt) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if attempt <= k.byVM[vm] || attempt > maxKnownAttempt {
		return
	}
	if k.byVM == nil || len(k.byVM) >= maxKnownVMs { // each migration begins with a new probe
		k.byVM = map[planner.VMID]planner.Attempt{}
	}
	k.byVM[vm] = attempt
}

// KnownAttempt returns the attempt that the next migration of a VM must exceed, as far as the probed hosts have said.
func (c *Cluster) KnownAttempt(vm planner.VMID) planner.Attempt {
	c.attempts.mu.Lock()
	defer c.attempts.mu.Unlock()
	return c.attempts.byVM[vm]
}

// AttemptFinder returns the last attempt to migrate a VM to this host, or 0.
type AttemptFinder func(context.Context, planner.VMID) planner.Attempt

// SetAttemptFinder makes this host's offers name the last attempt. A driver may call it before Run.
func (c *Cluster) SetAttemptFinder(find AttemptFinder) { c.findAttempt = find }
