package acceptance

import (
	"context"
	"fmt"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
)

// inheritInterval is how often a new host asks the members, until all live ones have answered.
const inheritInterval = 2 * time.Second

// AcceptUnmarked stores or removes the operator's statement on this host.
func (s *Service) AcceptUnmarked(_ context.Context, request api.UnmarkedRequest) (api.UnmarkedGuests, error) {
	switch {
	case s.opts.Mesh == nil:
		return api.UnmarkedGuests{}, fmt.Errorf(
			"%w: this host is standalone: add it to a cluster with `headroom join` first",
			api.ErrConflict,
		)
	case s.opts.Statement == nil && request.Remove:
		return api.UnmarkedGuests{}, fmt.Errorf(
			"%w: this platform needs no statement: to stop migrations, use `headroom pause`",
			api.ErrConflict,
		)
	case s.opts.Statement == nil:
		return api.UnmarkedGuests{MayMigrate: true}, nil
	}

	state := statementGiven
	if request.Remove {
		state = statementMissing
	}

	if err := s.opts.Statement.setState(state); err != nil {
		return api.UnmarkedGuests{}, err
	}

	s.opts.RefreshInventory()

	return api.UnmarkedGuests{MayMigrate: !request.Remove}, nil
}

// InheritStatement gives a host that joins a cluster the statement of its members. It returns once the outcome is on
// the disk, or when ctx ends. A host asks only once, so no other host can give it the statement later.
func (s *Service) InheritStatement(ctx context.Context) {
	statement := s.opts.Statement
	if statement == nil {
		return
	}

	for {
		if statement.readState() == statementUndecided {
			statement.inheritState(s.askForStatement(ctx))
		}

		isDecided := statement.readState() != statementUndecided
		if err := statement.stored.Flush(); err == nil && isDecided {
			return
		}

		select {
		case <-ctx.Done():
			return
		case <-time.After(inheritInterval):
		}
	}
}

// askForStatement returns statementGiven if some members have it, and the others are as new as this host.
func (s *Service) askForStatement(ctx context.Context) statementState {
	ask := func(ctx context.Context, h cluster.Host) (page[Record], error) {
		return cluster.Call[page[Record]](ctx, s.opts.Mesh, h.ID, methodAcceptances, pageRequest{})
	}

	replies := cluster.AskAll(ctx, s.opts.Hosts.ListLivePeers(), cluster.DefaultTimeout, ask)
	if len(replies) == 0 || len(replies.ListAnswers()) < len(replies) {
		return statementUndecided
	}

	state := statementMissing
	for _, answer := range replies.ListAnswers() {
		switch answer.LacksStatement {
		case "":
			state = statementGiven
		case statementUndecided:
		default:
			return statementMissing
		}
	}

	return state
}
