package advice

import (
	"context"
	"fmt"
	"sync"
	"time"

	"headroom/agent/api"
	"headroom/agent/capacity"
	"headroom/agent/cluster"
	"headroom/agent/peers"
	"headroom/agent/work"
	"headroom/planner"
)

const (
	methodRecall = "plan-recall" // recallRequest -> knownPlan

	searchTime = 15 * time.Second
)

// Options is what an Advisor is made from.
type Options struct {
	peers.Self
	Surveyor *capacity.Surveyor
	Failover *capacity.FailoverChecker
	// Host returns this host as its planner sees it.
	Host func() planner.Host
	// Start starts the migration of an approved step.
	Start func(context.Context, planner.VM, planner.Conclusion) error
}

// Advisor is safe for concurrent use.
type Advisor struct {
	opts      Options
	computing work.Semaphore
	approving work.Semaphore
	known     knownPlans
	following work.Semaphore // guards followed
	followed  followedPlan
}

// New returns an Advisor. It answers other hosts once Serve is called.
func New(o Options) *Advisor {
	return &Advisor{opts: o, computing: make(work.Semaphore, 1), approving: make(work.Semaphore, 1), following: make(work.Semaphore, 1)}
}

// Serve begins to answer other hosts.
func (a *Advisor) Serve() {
	cluster.Handle(a.opts.Mesh, methodRecall, a.answerRecall)
}

// ComputePlan returns the newest plan of any host, without the steps that are no longer valid and with those that
// have become worthwhile.
func (a *Advisor) ComputePlan(ctx context.Context) (api.ClusterPlan, error) {
	plan, _, err := a.PlanSurvey(ctx)
	return plan, err
}

// planKey is that of the plan in a survey.
type planKey struct{}

// PlanSurvey is ComputePlan with the survey on which the plan rests. That is nil if the hosts could not be asked.
func (a *Advisor) PlanSurvey(ctx context.Context) (api.ClusterPlan, *capacity.Survey, error) {
	began := time.Now()

	plan, survey, err := a.renewPlan(ctx, a.opts.Surveyor.UpdateSurvey)
	if err == nil {
		plan.AgeS = max(0, began.Sub(plan.At).Truncate(time.Second)).Seconds()
	}

	return plan, survey, err
}

type surveySource func(context.Context, capacity.Detail) (*capacity.Survey, error)

func (a *Advisor) renewPlan(ctx context.Context, getSurvey surveySource) (api.ClusterPlan, *capacity.Survey, error) {
	release, err := a.computing.Acquire(ctx)
	if err != nil {
		return api.ClusterPlan{}, nil, err
	}
	defer release()

	layout := a.opts.Failover.ReadLayout()

	var standing knownPlan
	var recalling sync.WaitGroup
	recalling.Go(func() { standing = a.recallPlan(ctx, "") })
	survey, err := getSurvey(ctx, capacity.ForPlan)
	recalling.Wait()
	if err != nil {
		return api.ClusterPlan{}, nil, err
	}

	kept, isKept := survey.FindAnswer[api.ClusterPlan](planKey{})
	if isKept && kept.ID == api.PlanID(standing.Migrations) {
		return kept, survey, nil
	}

	if isKept { // another plan is newer, and rests on a later demand
		if survey, err = a.opts.Surveyor.RenewSurvey(ctx, capacity.ForPlan); err != nil {
			return api.ClusterPlan{}, nil, err
		}
	}

	plan, err := a.previewPlan(ctx, survey, &standing, layout)
	if err != nil {
		return api.ClusterPlan{}, survey, fmt.Errorf("%w: compute the plan: %w", api.ErrConflict, err)
	}

	return plan, survey, nil
}

func (a *Advisor) previewPlan(
	ctx context.Context, survey *capacity.Survey, standing *knownPlan, layout capacity.Layout,
) (plan api.ClusterPlan, err error) {
	ctx, cancel := context.WithTimeout(ctx, capacity.CompareTime)
	defer cancel()
	defer func() { // the planner runs on the data of other hosts, which must not be able to stop this agent
		if cause := recover(); cause != nil {
			err = fmt.Errorf("the planner has failed on the data of a host; report this as a bug: %v", cause)
		}
	}()

	began, reports := time.Now(), survey.ListPlannedReports()
	comparer := a.opts.Surveyor.NewComparer(&reports, nil)

	in := planInput{Start: comparer.NewCluster(ctx).NewPreview(), IsStandingFresh: standing.isFresh(layout)}
	in.IsLate = func() bool { return ctx.Err() != nil || time.Since(began) > searchTime }
	for _, m := range standing.Migrations {
		in.Standing = append(in.Standing, toPlannedMigration(m))
	}

	result := computePlan(in)
	if err := ctx.Err(); err != nil {
		return plan, err
	}

	plan = describePlan(&result, in.Start, reports.Unreachable)
	plan.At = survey.At().UTC()

	isPartial := plan.IsTruncated || reports.HasUnknownLiveHost || in.Start.Hosts[a.opts.ID] == nil
	a.known.addPlan(knownPlan{
		Migrations: plan.ListMoves(),
		Layout:     layout,
		Revisions:  survey.SumRevisions(),
		IsPartial:  isPartial,
		steps:      plan.Steps,
	})

	if !comparer.HasFailed() && survey.LacksOnly(plan.Missing) {
		survey.KeepAnswer(planKey{}, plan)
	}

	return plan, nil
}
