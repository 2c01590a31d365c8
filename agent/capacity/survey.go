package capacity

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/planner"
	"headroom/planner/packing"
	"headroom/planner/risk"
)

// maxKeptAnswers is exceeded only by many what-ifs or periods.
const maxKeptAnswers = 16

// Detail says how much a survey must know.
type Detail int

const (
	// ForCapacity has the demand and the devices of each VM.
	ForCapacity Detail = iota
	// ForPlan adds what the hosts' planners know, which is as much again.
	ForPlan
)

// Survey is the cluster in one state and one step of the history, with the answers that were computed from it.
// It is safe for concurrent use.
type Survey struct {
	replies cluster.Replies[surveyedHost]
	takenAt time.Time
	speed   float64
	answers *keptAnswers
}

// surveyedHost is the answer of one host.
type surveyedHost struct {
	report *packing.HostReport
	detail Detail
	// errPlanning is why the report has no Planning, although that was asked for.
	errPlanning error
	at          time.Time
}

type keptAnswers struct {
	mu    sync.Mutex
	byKey map[any]any // the type of a key determines that of its answer
}

// TakeSurvey asks all hosts for a survey that nobody else uses.
func (s *Surveyor) TakeSurvey(ctx context.Context, detail Detail) (*Survey, error) {
	return s.surveyHosts(ctx, s.opts.Hosts.ListPeers(), detail, nil)
}

// UpdateSurvey returns the agent's own survey. It asks each host whether anything has changed, and fetches only the
// reports of those that say so. The earlier answers stay if none does.
func (s *Surveyor) UpdateSurvey(ctx context.Context, detail Detail) (*Survey, error) {
	next, err := s.surveyHosts(ctx, s.opts.Hosts.ListPeers(), detail, s.findKeptSurvey())
	if err != nil {
		return nil, err
	}

	kept := s.findKeptSurvey() // another caller may have renewed it
	if kept != nil && kept.hasSameState(next) {
		if detail == ForCapacity {
			return kept, nil
		}

		next.answers = kept.answers
	}

	s.keepSurvey(next)

	return next, nil
}

// RenewSurvey is UpdateSurvey with the present demand of all hosts, and without any earlier answer.
func (s *Surveyor) RenewSurvey(ctx context.Context, detail Detail) (*Survey, error) {
	survey, err := s.TakeSurvey(ctx, detail)
	if err == nil {
		s.keepSurvey(survey)
	}

	return survey, err
}

// findStep returns the beginning of the five minutes in which the weeks of history stay the same.
func findStep(at time.Time) time.Time { return at.Truncate(risk.HistoryStep) }

func (s *Surveyor) findKeptSurvey() *Survey {
	if kept := s.survey.Load(); kept != nil && findStep(kept.At()).Equal(findStep(time.Now())) {
		return kept
	}

	return nil
}

// keepSurvey frees the memory of the survey when its step has ended.
func (s *Surveyor) keepSurvey(survey *Survey) {
	if s.survey.Swap(survey) == nil {
		s.dropSurveyLater()
	}
}

func (s *Surveyor) dropSurveyLater() {
	stepEnd := findStep(time.Now()).Add(risk.HistoryStep)

	time.AfterFunc(time.Until(stepEnd), func() { s.survey.Store(nil) })
}

// surveyHosts also asks this host. It reuses the unchanged reports of an earlier survey, which may be nil.
func (s *Surveyor) surveyHosts(
	ctx context.Context,
	peers []cluster.Host,
	detail Detail,
	earlier *Survey,
) (*Survey, error) {
	done, err := s.asking.Acquire(ctx)
	if err != nil {
		return nil, err
	}
	defer done()

	survey := &Survey{takenAt: time.Now(), speed: s.opts.View.Host().CoreSpeed, answers: &keptAnswers{}}
	hosts := append(slices.Clip(peers), s.opts.Hosts.Self())
	budget := &cluster.Budget{MaxBytes: gatherBytes}

	survey.replies = cluster.AskAll(
		ctx,
		hosts,
		gatherTime,
		func(ctx context.Context, h cluster.Host) (surveyedHost, error) {
			return s.surveyHost(ctx, h, detail, earlier.findHost(h, detail), budget)
		},
	)
	if err := ctx.Err(); err != nil {
		return nil, err
	}

	s.opts.Hosts.Remember(survey.ListReports().Received)

	return survey, nil
}

// surveyHost treats this host like any other, so that all hosts compute with the same rounding.
func (s *Surveyor) surveyHost(
	ctx context.Context, h cluster.Host, detail Detail, known surveyedHost, budget *cluster.Budget,
) (surveyedHost, error) {
	request := reportRequest{ForSurvey: true}
	request.Query = packing.Query{Profiles: true, Devices: true, Planning: detail == ForPlan}

	if known.report != nil {
		request.Known = known.report.Revision
	}

	host := surveyedHost{detail: detail, at: time.Now()}

	var err error

	host.report, err = s.readReport(ctx, h, request, budget)

	switch {
	case errors.Is(err, errUnchanged):
		return known, nil
	case detail == ForCapacity:
	case err == nil:
		host.errPlanning = s.readPlanning(ctx, h, host.report, budget)
	case errors.Is(err, cluster.ErrTooOld): // it still counts for N+1
		host, err = s.surveyHost(ctx, h, ForCapacity, surveyedHost{}, budget)
		host.errPlanning = cluster.ErrTooOld
	}

	return host, err
}

func (s *Surveyor) readPlanning(
	ctx context.Context,
	h cluster.Host,
	report *packing.HostReport,
	budget *cluster.Budget,
) error {
	request := reportRequest{ForSurvey: true}
	request.Query = packing.Query{Planning: true, PlanningHost: true}

	page, err := s.askForPage(ctx, h, request, budget)
	if err != nil {
		return err
	}

	return report.ReadPlanning(page, time.Now())
}

// FetchPlanning asks one host what its planner knows now.
func (s *Surveyor) FetchPlanning(ctx context.Context, id planner.HostID) (*packing.Planning, error) {
	budget := &cluster.Budget{MaxBytes: gatherBytes}

	replies := cluster.AskAll(
		ctx,
		s.opts.Hosts.Select(id),
		gatherTime,
		func(ctx context.Context, h cluster.Host) (*packing.Planning, error) {
			host, err := s.surveyHost(ctx, h, ForPlan, surveyedHost{}, budget)
			if err != nil {
				return nil, err
			}

			return host.report.Planning, host.errPlanning
		},
	)

	return replies[0].Answer, replies.RequireAll()
}

// findHost returns the zero value unless the survey has a report that is worth confirming. The survey may be nil.
func (v *Survey) findHost(h cluster.Host, detail Detail) surveyedHost {
	for i := 0; v != nil && i < len(v.replies); i++ {
		reply := &v.replies[i]
		hasDetail := detail == ForCapacity || reply.Answer.detail == ForPlan && reply.Answer.errPlanning == nil

		if isSameHost(reply.Host, h) && hasDetail {
			return reply.Answer
		}
	}

	return surveyedHost{}
}

func isSameHost(a, b cluster.Host) bool { return a.ID == b.ID && a.Name == b.Name && a.Zone == b.Zone }

// hasSameState reports whether all hosts have the same revision in both surveys, or are missing for the same reason.
func (v *Survey) hasSameState(other *Survey) bool {
	return slices.EqualFunc(v.replies, other.replies, func(a, b cluster.Reply[surveyedHost]) bool {
		switch {
		case !isSameHost(a.Host, b.Host) || a.Host.HostState != b.Host.HostState:
			return false
		case a.Missing != nil && b.Missing != nil:
			return a.Missing.Error() == b.Missing.Error()
		case a.Missing != nil || b.Missing != nil:
			return false
		}

		revision := a.Answer.report.Revision

		return revision != 0 && revision == b.Answer.report.Revision
	})
}

// SumRevisions adds the revisions of all hosts that have answered.
func (v *Survey) SumRevisions() (sum packing.Revision) {
	for _, host := range v.replies.ListAnswers() {
		sum += host.report.Revision
	}

	return sum
}

// At returns when the oldest report was made.
func (v *Survey) At() time.Time {
	oldest := v.takenAt

	for _, host := range v.replies.ListAnswers() {
		if host.at.Before(oldest) {
			oldest = host.at
		}
	}

	return oldest
}

// ListReports counts a host that lacks data as missing.
func (v *Survey) ListReports() Reports {
	return v.selectReports(func(host surveyedHost) error {
		if host.report.IsDegraded {
			return errors.New(host.report.Closed)
		}

		return nil
	})
}

// ListPlannedReports counts a host as missing whose report has no Planning.
func (v *Survey) ListPlannedReports() Reports {
	return v.selectReports(func(host surveyedHost) error { return host.errPlanning })
}

func (v *Survey) selectReports(whyLeftOut func(surveyedHost) error) Reports {
	replies := make(cluster.Replies[*packing.HostReport], len(v.replies))

	for i, reply := range v.replies {
		replies[i].Host, replies[i].Answer, replies[i].Missing = reply.Host, reply.Answer.report, reply.Missing
		if reply.Missing != nil {
			continue
		}

		if err := whyLeftOut(reply.Answer); err != nil {
			replies[i].Missing = cluster.ExplainFailure(err)
		}
	}

	reports := newReports(replies, v.speed)
	reports.frozenAt = v.takenAt

	return reports
}

// LacksOnly reports whether some hosts are missing in the survey too. Its answers are renewed when these return.
func (v *Survey) LacksOnly(missing []api.SilentHost) bool {
	return !slices.ContainsFunc(v.replies, func(reply cluster.Reply[surveyedHost]) bool {
		isNamed := func(h api.SilentHost) bool { return h.Host == reply.Host.Name }

		return reply.Missing == nil && slices.ContainsFunc(missing, isNamed)
	})
}

// MarkUnclearMemory sets packing.HostReport.HasUnclearMemory of a host. It is only for a result of TakeSurvey.
func (v *Survey) MarkUnclearMemory(name string) {
	for _, host := range v.replies.ListAnswers() {
		if host.report.Name == name {
			host.report.HasUnclearMemory = true
		}
	}
}

// FindAnswer returns what KeepAnswer has got for a key. The caller must not change what it refers to.
func (v *Survey) FindAnswer[Answer any, Key comparable](key Key) (answer Answer, isKept bool) {
	v.answers.mu.Lock()
	defer v.answers.mu.Unlock()

	kept, isKept := v.answers.byKey[key].(*Answer)
	if isKept {
		answer = *kept
	}

	return answer, isKept
}

// KeepAnswer keeps an answer for as long as the survey holds. Each kind of answer needs its own type of key.
func (v *Survey) KeepAnswer[Answer any, Key comparable](key Key, answer Answer) {
	v.answers.mu.Lock()
	defer v.answers.mu.Unlock()

	if v.answers.byKey == nil || len(v.answers.byKey) >= maxKeptAnswers {
		v.answers.byKey = map[any]any{}
	}

	v.answers.byKey[key] = &answer
}
