package managed

import (
	"context"
	"time"

	"headroom/agent/ceph"
	"headroom/agent/driver"
	"headroom/agent/journal"
	"headroom/agent/safety"
	"headroom/planner"
)

// Features are what only some managers have. A field is nil where the manager lacks it.
type Features struct {
	// These are passed on as driver.Features.
	HA           Evacuator
	Protection   driver.ProtectionReporter
	RuleCommands driver.RuleCommandFinder
	Members      driver.MemberReporter
	Restarts     driver.RestartAdvisor
	Ceph         ceph.Source

	Storage   StorageChecker
	Pools     PoolEstimator
	Restarter Restarter
	Journal   JournalUser
	Token     TokenHolder
}

// JournalUser is for a manager that stores something of its own. UseJournal precedes all other calls of the driver.
type JournalUser interface {
	UseJournal(j journal.Journal, upgradedAt time.Time) error
}

// TokenHolder is for a manager whose API takes a token, which outlives the host's certificate.
type TokenHolder interface {
	// TokenID returns the token's name without its secret; "": there is none.
	TokenID() string
}

// StorageChecker knows whether this host reaches the shared storage of another host's guest.
type StorageChecker interface {
	CheckStorage(ctx context.Context, need *planner.Need, depth safety.Depth) safety.Verdict
}

// PoolEstimator is for a manager whose MeasurePool must not be polled.
type PoolEstimator interface {
	// EstimatePool returns recent figures, without making the manager contact any storage.
	EstimatePool(ctx context.Context, name string) (safety.Pool, error)
}

// Restarter is for a manager that does not restart a container for its migration, so that the driver has to.
// Both methods wait for the result. Unless their error wraps ErrRefused, that result is unknown.
type Restarter interface {
	// StopGuest shuts a container down cleanly, and never kills it.
	StopGuest(ctx context.Context, reference string) error
	// StartGuest starts a container on the node that has it.
	StartGuest(ctx context.Context, reference string) error
}

// Features are the manager's.
func (d *Driver) Features() driver.Features {
	features := driver.Features{
		Protection:   d.features.Protection,
		RuleCommands: d.features.RuleCommands,
		Members:      d.features.Members,
		Restarts:     d.features.Restarts,
		Ceph:         d.features.Ceph,
	}
	if d.features.HA != nil {
		features.HA = evacuator{d}
	}

	return features
}
