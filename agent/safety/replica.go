package safety

import (
	"fmt"
	"slices"
	"time"

	"headroom/agent/platform"
	"headroom/internal/blocker"
	"headroom/internal/guestspec"
)

// ReplicaState says what the last runs of a replication job have achieved.
type ReplicaState uint8

// The states. Only with the first two does a migration send just the latest changes.
const (
	ReplicaCurrent     ReplicaState = iota
	ReplicaInterrupted              // its host was unreachable, and the job will be retried
	ReplicaPending                  // the first run has not ended
	ReplicaRemoving
	ReplicaDisabled
	ReplicaOverdue
	ReplicaFailing
)

var replicaStateTexts = map[ReplicaState]string{
	ReplicaCurrent:     "works",
	ReplicaInterrupted: "was interrupted",
	ReplicaPending:     "is new",
	ReplicaRemoving:    "is being removed",
	ReplicaDisabled:    "is disabled",
	ReplicaOverdue:     "is overdue",
	ReplicaFailing:     "fails",
}

func (s ReplicaState) isBroken() bool {
	return s == ReplicaDisabled || s == ReplicaOverdue || s == ReplicaFailing
}

// MaxReplicaLag is for how long a replica still counts for a failover after its job has stopped keeping it current.
const MaxReplicaLag = time.Hour

// Replica is a copy of a guest's disks on another host.
type Replica struct {
	Job, Host   string
	State       ReplicaState
	LastSuccess time.Time // zero: never
	NextRun     time.Time // zero: none is scheduled
	IsSyncing   bool
	// LongestGap is the most time that its schedule leaves between two runs; 0: not known.
	LongestGap time.Duration
}

func (r Replica) isUsable() bool { return r.State == ReplicaCurrent || r.State == ReplicaInterrupted }

func (r Replica) isRecent() bool {
	return r.State == ReplicaCurrent || r.isUsable() && time.Since(r.LastSuccess) < MaxReplicaLag
}

// Summarize returns what other hosts need to know of the replica.
func (r Replica) Summarize() guestspec.Replica {
	return guestspec.Replica{Node: r.Host, SyncedAt: r.LastSuccess.UTC(), DueAt: r.findLatestRun().UTC(), IsRecent: r.isRecent()}
}

func (r Replica) describe() string {
	success := "has never succeeded"
	if !r.LastSuccess.IsZero() {
		success = "last succeeded on " + r.LastSuccess.UTC().Format("2006-01-02 15:04 MST")
	}
	return fmt.Sprintf("its replication job %s to %s %s, and %s", r.Job, r.Host, replicaStateTexts[r.State], success)
}

// HasReplica reports whether the guest's replicated disks do not count as local. While that is unknown, the guest waits.
func (p *Protection) HasReplica() bool {
	return p.IsReplicated && len(p.Replicas) == 0 || slices.ContainsFunc(p.Replicas, Replica.isUsable)
}

// CheckReplicaOn returns why a replicated guest must not migrate to a host. A migration runs the job to its
// destination, and fails if that does.
func (p *Protection) CheckReplicaOn(host string) error {
	if len(p.Replicas) == 0 {
		return nil
	}
	i := slices.IndexFunc(p.Replicas, func(r Replica) bool { return r.Host == host })
	if i < 0 {
		return fmt.Errorf("its disks are replicated, but not to %s: add a replication job to that node", host)
	}
	r := p.Replicas[i]
	hasBetter := !r.isUsable() && p.HasReplica()
	if hasBetter || r.State == ReplicaRemoving || r.State == ReplicaFailing {
		return fmt.Errorf("%s: it must succeed first, or be removed", r.describe())
	}
	return nil
}

// WhyNoRecoveryOn says why a replicated guest could not start on a host with recent data after a failure; empty: it could.
func (p *Protection) WhyNoRecoveryOn(host string) string {
	i := slices.IndexFunc(p.Replicas, func(r Replica) bool { return r.Host == host })
	switch {
	case len(p.Replicas) == 0:
		return ""
	case i < 0:
		return "it has no replica there"
	case !p.Replicas[i].isRecent():
		return p.Replicas[i].describe()
	}
	return ""
}

func (p *Protection) applyReplicas(dom *platform.Domain) {
	if slices.ContainsFunc(p.Replicas, Replica.isRecent) {
		return
	}
	if len(p.Replicas) == 0 {
		dom.AddBlocker(blocker.New(blocker.NoFailover, "the state of its replicas is not known"))
		return
	}
	cause := p.Replicas[0].describe()
	dom.AddBlocker(blocker.ReplicationOutage)

	blockers := dom.Blockers
	switch {
	case p.HasReplica():
		dom.AddBlocker(blocker.New(blocker.NoFailover, cause))
	case blockers.Has(blocker.LocalDisks):
		remedy := "repair or remove that job"
		if p.CheckReplicaOn(p.Replicas[0].Host) == nil {
			remedy += ", or use --with-disks to let the migration run it"
		}
		dom.ReplaceBlockers(blocker.New(blocker.LocalDisks, cause).WithRemedy(remedy))
	case !dom.IsMigratable() && len(blockers) > 0: // a replica might lift the first blocker
		blockers = slices.Clone(blockers)
		if first := &blockers[0]; first.Remedy != "" {
			first.Remedy += "; " + cause
		} else {
			first.Text += "; " + cause
		}
		dom.Blockers = blockers
	}
}

// findLatestRun returns guestspec.Replica.DueAt.
func (r Replica) findLatestRun() time.Time {
	if latest := r.LastSuccess.Add(r.LongestGap); r.LongestGap > 0 && latest.After(r.NextRun) {
		return latest
	}
	return r.NextRun
}
