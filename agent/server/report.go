package server

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"headroom/agent/analysis"
	"headroom/agent/api"
	"headroom/agent/history"
	"headroom/agent/records"
	"headroom/internal/names"
	"headroom/planner"
)

const (
	// reportedMigrations is how many moves a Report lists. Its sums are about all.
	reportedMigrations = 200
	// reportStep is the step of the history that a Report reads, if there is one so fine.
	reportStep = 5 * time.Minute
)

// Report says what headroom moved from this host for the time back, or would have moved,
// and what came of it.
func (s *Source) Report(ctx context.Context, back time.Duration) (api.Report, error) {
	now := time.Now()
	out := api.Report{At: now.UTC(), From: now.Add(-back).UTC(), Mode: string(s.opts.Policy().Mode), Moves: []api.ReportedMove{}}
	v := s.opts.View()
	out.Foreseen = newContention(planner.HostOutlook(v.Host, s.opts.Policy()), now, v.VMs)
	if err := s.addContention(&out); err != nil {
		return out, err
	}
	fullShare, _ := s.opts.Policy().LoadLimits()
	unmeasured := api.Period{From: out.From, To: *cmp.Or(out.MeasuredFrom, &out.At)}
	earlier, err := s.opts.History.ReadEarlierUse(ctx, &v.Host, fullShare, unmeasured)
	if out.Earlier = earlier; err != nil {
		return out, err
	}
	failed, err := s.failedMigrations(ctx, out.From)
	if err != nil {
		return out, err
	}
	proposals, err := s.opts.Decisions.ListProposals(ctx, out.From)
	for i := range proposals {
		s.addProposal(&out, &proposals[i], failed)
	}
	return out, err
}

// addContention adds for how long the agent measured, and the demand that was not served.
func (s *Source) addContention(r *api.Report) error {
	points, err := s.opts.Store.Range(history.Key{VM: history.HostKey, Signal: history.CPUUnserved}, r.From, r.At, reportStep)
	if err != nil || len(points) == 0 {
		return err
	}
	from := points[0].At
	if from.Before(r.From) {
		from = r.From
	}
	r.MeasuredFrom = &from
	step := s.opts.Store.RangeStep(r.From, reportStep)
	for _, p := range points {
		end := p.At.Add(step)
		if end.After(r.At) {
			end = r.At
		}
		if p.At.Before(from) {
			p.At = from
		}
		seconds := max(0, end.Sub(p.At).Seconds())
		r.MeasuredS += seconds
		r.ContentionCS += p.Mean * seconds
	}
	return nil
}

// failedMigrations returns the short IDs of the decisions whose migration failed.
func (s *Source) failedMigrations(ctx context.Context, since time.Time) (map[string]bool, error) {
	ended, err := analysis.ListEndedMigrations(ctx, s.opts.Migrations, api.Query{Since: since})
	failed := map[string]bool{}
	for _, m := range ended {
		if m.Role == "source" && m.Outcome != "moved" {
			failed[m.DecisionID] = true
		}
	}
	return failed, err
}

// addProposal adds a decision that wanted to move a VM because of contention. A drain is an
// operator's wish.
func (s *Source) addProposal(r *api.Report, d *records.Proposal, failed map[string]bool) {
	if d.Drain {
		return
	}
	m := api.ReportedMove{At: d.At.UTC(), DecisionID: d.ID, VM: string(d.VM), VMName: d.VMName,
		To: s.hostName(d.To), PredictedCS: api.KnownOrNil(float64(d.Predicted))}
	sum := &r.Moved
	switch {
	case d.Action == planner.ActionAdvise, d.Action == planner.ActionApprove && d.Answer != records.Approved:
		if d.Advice == nil { // not needed, had the VM left that was advised before
			return
		}
		sum, m.Result = &r.Advised, "advised"
		m.AvoidedCS = api.KnownOrNil(float64(d.Advice.Spared))
		sum.ContentionCS += float64(d.Advice.Contention)
	case d.Action != planner.ActionMove:
		return
	case failed[m.DecisionID]:
		m.Result = "failed"
		sum.Failed++
	default:
		m.Result = "moved"
		if d.Measured != nil {
			m.AvoidedCS = api.KnownOrNil(max(0, float64(*d.Measured)))
		}
	}
	sum.Moves++
	if m.AvoidedCS != nil && m.PredictedCS != nil {
		sum.Measured++
		sum.PredictedCS += *m.PredictedCS
		sum.AvoidedCS += *m.AvoidedCS
	}
	if len(r.Moves) < reportedMigrations {
		r.Moves = append(r.Moves, m)
	}
}

// reportKey is that of a report in a survey.
type reportKey struct {
	back time.Duration
	plan string // its ID
}

// ClusterReport returns the report of the present survey, with the health of this moment.
func (s *Source) ClusterReport(ctx context.Context, back time.Duration) api.ClusterReport {
	plan, survey, errPlan := s.opts.Advisor.PlanSurvey(ctx)
	key := reportKey{back: back, plan: plan.ID}

	var out api.ClusterReport
	isKept := false
	if errPlan == nil {
		out, isKept = survey.FindAnswer[api.ClusterReport](key)
	}

	if !isKept {
		out = s.gatherReport(ctx, back, plan, errPlan)
	}

	if errPlan == nil && ctx.Err() == nil && survey.LacksOnly(listMissing(&out)) {
		survey.KeepAnswer(key, out)
	}

	out.Health, out.Problems = s.summarizeHealth()
	return out
}

// listMissing returns the hosts that have left any request for a report unanswered.
func listMissing(report *api.ClusterReport) []api.SilentHost {
	isCutList := func(h api.SilentHost) bool { return h.Reason == "" }
	missing := slices.DeleteFunc(slices.Concat(report.Assessment.Missing, report.Assessment.Plan.Missing), isCutList)

	for _, h := range report.Hosts {
		if h.Report == nil {
			missing = append(missing, api.SilentHost{Host: h.Name})
		}
	}
	return missing
}

// assessHistory takes the result of computing the plan.
func (s *Source) assessHistory(ctx context.Context, period api.Period, plan api.ClusterPlan, errPlan error) *api.Assessment {
	if errPlan == nil {
		plan.AgeS = 0 // a report is kept, and has its own time
		return s.opts.History.Assess(ctx, period, &plan)
	}

	assessment := s.opts.History.Assess(ctx, period, nil)
	assessment.PlanProblem = errPlan.Error()
	return assessment
}

// gatherReport asks every host for its Report, all at the same time.
func (s *Source) gatherReport(ctx context.Context, back time.Duration, plan api.ClusterPlan, errPlan error) api.ClusterReport {
	now := time.Now()
	out := api.ClusterReport{At: now.UTC(), From: now.Add(-back).UTC(), Name: s.opts.Config().Mesh.Cluster}
	var assessing sync.WaitGroup
	assessing.Go(func() {
		out.Assessment = s.assessHistory(ctx, api.Period{From: now.Add(-back), To: now}, plan, errPlan)
	})
	own := api.HostReport{Name: s.opts.Name}
	if r, err := s.Report(ctx, back); err != nil {
		own.Problem = err.Error()
	} else {
		own.Report = &r
	}
	out.Hosts = append(out.Hosts, own)
	for _, r := range s.opts.Cluster.ReadAll(ctx, api.ReportTarget(back)) {
		h := api.HostReport{Name: r.Host.Name, IsAsleep: r.Host.IsAsleep()}
		h.Report, h.Problem = decodeReply[api.Report](r)
		out.Hosts = append(out.Hosts, h)
	}
	slices.SortFunc(out.Hosts, func(a, b api.HostReport) int { return names.Compare(a.Name, b.Name) })
	assessing.Wait()
	analysis.SharePlanBenefit(out.Assessment, out.Hosts)
	analysis.AddEarlierPeaks(out.Assessment, out.Hosts)
	out.Guests = s.ListVMIDs(ctx)
	return out
}
