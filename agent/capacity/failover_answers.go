package capacity

import (
	"context"
	"errors"
	"time"

	"headroom/agent/api"
	"headroom/agent/trend"
)

// longestRest limits the pause after a check. It is as long as the check took, so that users with read-only access can
// keep the cluster busy only half of the time.
const longestRest = 5 * time.Second

// The keys of the answers that a survey keeps. A scenario is its query string.
type (
	failoverKey   struct{ scenario string }
	spareHostsKey struct{ scenario string }
	levelsKey     struct{}
)

// levels is the result of a LevelSource.
type levels struct {
	history trend.History
	missing []api.SilentHost
}

// Capacity says whether the cluster's VMs fit without one of its hosts or zones. The scenario must be normalized.
func (s *FailoverChecker) Capacity(ctx context.Context, query api.CapacityQuery) (api.Capacity, error) {
	return s.checkCapacity(ctx, query, s.surveyor.UpdateSurvey)
}

// CheckFailover is Capacity for a gate: it rests on no earlier answer, and leaves out the spare hosts.
func (s *FailoverChecker) CheckFailover(ctx context.Context) (api.Capacity, error) {
	return s.checkCapacity(ctx, api.CapacityQuery{SpareHosts: api.SpareHostsNever}, s.surveyor.RenewSurvey)
}

type surveySource func(context.Context, Detail) (*Survey, error)

func (s *FailoverChecker) checkCapacity(
	ctx context.Context,
	query api.CapacityQuery,
	getSurvey surveySource,
) (api.Capacity, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, answerTime, errAnswerIsLate)
	defer cancel()

	done, err := s.checking.Acquire(ctx)
	if err != nil {
		return api.Capacity{}, err
	}

	survey, err := getSurvey(ctx, ForCapacity)
	if err != nil {
		done()
		return api.Capacity{}, err
	}

	began := time.Now()
	defer func() { time.AfterFunc(min(time.Since(began), longestRest), done) }()

	out, err := s.JudgeSurvey(ctx, survey, query)
	if err != nil {
		return out, err
	}

	out.AgeS = began.Sub(out.At).Truncate(time.Second).Seconds()

	if out.Remedy != nil && query.Scenario.IsZero() {
		out.Remedy = new(*out.Remedy)
		out.Remedy.Commands = listMigrateCommands(out.Remedy.Migrations)
	}

	return out, nil
}

// JudgeSurvey is Capacity for the moment of a survey. Only one call at a time may use that survey.
func (s *FailoverChecker) JudgeSurvey(
	ctx context.Context,
	survey *Survey,
	query api.CapacityQuery,
) (api.Capacity, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, answerTime, errAnswerIsLate)
	defer cancel()

	scenario := query.Scenario.Query().Encode()

	q, isKept := survey.FindAnswer[*capacityQuery](failoverKey{scenario})
	if !isKept {
		var err error
		if q, err = s.judgeReports(ctx, survey, query.Scenario); err != nil {
			return api.Capacity{}, err
		}

		if q.isComplete(ctx) {
			survey.KeepAnswer(failoverKey{scenario}, q)
		}
	}

	out := q.answer

	if query.SpareHosts.Includes(&out) && q.mayHaveSpareHosts() {
		out.Surplus, isKept = survey.FindAnswer[*api.Surplus](spareHostsKey{scenario})
		if !isKept {
			out.Surplus = q.findSurplus(ctx, s.opts.Hosts.ListSleepingNames())
		}

		if q.isComplete(ctx) {
			survey.KeepAnswer(spareHostsKey{scenario}, out.Surplus)
		}
	}

	if s.opts.ListFailures != nil && query.Scenario.IsZero() { // these follow the operator's statements
		out.Failures = s.opts.ListFailures(ctx, q.reports)
	}

	if isAbandoned(ctx) {
		return api.Capacity{}, ctx.Err()
	}

	return out, nil
}

// isAbandoned is false if only the time is up: the answer then says which of its parts are unknown.
func isAbandoned(ctx context.Context) bool {
	return ctx.Err() != nil && !errors.Is(context.Cause(ctx), errAnswerIsLate)
}

// isComplete reports whether asking again could tell nothing more.
func (q *capacityQuery) isComplete(ctx context.Context) bool {
	return !isAbandoned(ctx) && !q.comparer.hasFailed && !q.lacksStorage && q.survey.LacksOnly(q.withoutHistory)
}

// gatherLevels returns the cluster's history, which all scenarios of a survey share.
func (s *FailoverChecker) gatherLevels(ctx context.Context, survey *Survey) levels {
	found, isKept := survey.FindAnswer[levels](levelsKey{})
	if isKept || s.opts.GatherLevels == nil {
		return found
	}

	found.history, found.missing = s.opts.GatherLevels(ctx)
	if ctx.Err() == nil && survey.LacksOnly(found.missing) {
		survey.KeepAnswer(levelsKey{}, found)
	}

	return found
}
