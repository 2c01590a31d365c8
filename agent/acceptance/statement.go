package acceptance

import (
	"errors"
	"fmt"
	"time"

	"headroom/agent/api"
	"headroom/agent/journal"
	"headroom/internal/blocker"
)

// statementState says whether a host has the operator's statement.
type statementState string

const (
	// statementUndecided is the state of a new host, until the members of its cluster have said whether they have one.
	statementUndecided statementState = "undecided"
	// statementMissing and statementGiven are left only by an operator's command, or by leaving the cluster.
	statementMissing statementState = "missing"
	statementGiven   statementState = "given"
)

const statementKey = "unmarked"

// statementRecord is the journal's entry.
type statementRecord struct {
	State statementState `json:"state"`
	// UpgradedAt is when the agent first found a journal without this entry; zero: it began with an empty one.
	UpgradedAt time.Time `json:"upgraded_at,omitzero"`
}

// Statement is the operator's word that guests without a sign of Terraform may migrate. A cluster needs it on a platform
// where Terraform and Ansible leave no sign. It is safe for concurrent use.
type Statement struct {
	stored *journal.Map[string, statementRecord]
}

// OpenStatement must be the first to write to the journal. An agent that has written there without knowing of the
// statement was upgraded, and counts as having it. Outside a cluster, a host loses the statement of its former one.
func OpenStatement(store journal.Journal, isInCluster bool) (*Statement, error) {
	stored, errStored := journal.OpenMap[string, statementRecord](store, "statement/")

	hasRunBefore := false
	errJournal := store.Each(func(string, []byte) error {
		hasRunBefore = true
		return nil
	})
	if err := errors.Join(errStored, errJournal); err != nil {
		return nil, fmt.Errorf("read the statement on unmarked guests: %w", err)
	}

	record, exists := stored.Load()[statementKey]
	if hasRunBefore && !exists {
		record = statementRecord{State: statementGiven, UpgradedAt: time.Now().UTC()}
	}

	if !hasRunBefore || !isInCluster {
		record.State = statementUndecided
	}

	stored.Edit(func(all map[string]statementRecord) { all[statementKey] = record })
	_ = stored.Flush() // an agent must start on a full disk too; InheritStatement repeats the write

	return &Statement{stored: stored}, nil
}

// UpgradedAt returns when the agent was upgraded from a release without the statement; zero: it was not.
func (s *Statement) UpgradedAt() time.Time { return s.stored.Load()[statementKey].UpgradedAt }

// FindHold returns the blocker of all guests while the statement is not given, or else the zero value.
// A nil *Statement belongs to a host that needs none.
func (s *Statement) FindHold() blocker.Blocker {
	if s.readState() == statementGiven {
		return blocker.Blocker{}
	}

	hold := blocker.New(
		blocker.AdviseOnly,
		"Terraform or Ansible may manage guests unnoticed, and can recreate a migrated one",
	)

	return hold.WithRemedy(api.UnmarkedRemedy)
}

func (s *Statement) readState() statementState {
	if s == nil {
		return statementGiven
	}

	return s.stored.Load()[statementKey].State
}

// setState stores an operator's command.
func (s *Statement) setState(state statementState) error {
	return s.stored.Commit(func(all map[string]statementRecord) {
		all[statementKey] = statementRecord{State: state, UpgradedAt: all[statementKey].UpgradedAt}
	})
}

// inheritState takes over the state of the cluster, unless an operator has set one meanwhile.
func (s *Statement) inheritState(state statementState) {
	s.stored.Edit(func(all map[string]statementRecord) {
		if record := all[statementKey]; record.State == statementUndecided {
			all[statementKey] = statementRecord{State: state, UpgradedAt: record.UpgradedAt}
		}
	})
}
