package ui

import (
	"net/http"
	"net/url"
	"slices"

	"headroom/agent/api"
	"headroom/cmd/headroom/actions"
	"headroom/cmd/headroom/display"
	"headroom/internal/names"
)

// planBody is what the page of the plan shows.
type planBody struct {
	display.Plan
	Cards    []stepCard
	Load     *loadView
	ApplyAll []action
	Progress progress
}

var stepColumns = display.Columns[api.PlanMove]{
	{Head: "VM", Cell: describeStepGuests},
	{Head: "From", Cell: func(m api.PlanMove) string { return m.From.Name }},
	{Head: "To", Cell: func(m api.PlanMove) string { return m.To.Name }},
}

func describeStepGuests(m api.PlanMove) string {
	if m.CopiesDisks {
		return display.NameVMs(m) + " (copies local disks)"
	}

	return display.NameVMs(m)
}

func (s *Server) showPlan(r *http.Request) (page, error) {
	c, err := s.loadCluster(r.Context())
	if err != nil {
		return page{}, err
	}
	body := &planBody{}
	out := page{name: "plan", Title: "Plan", Frame: s.newFrame(c, "plan"), Body: body}
	if body.Progress = s.approval.describeProgress(s.findSession(r)); body.Progress.Token != "" {
		return out, nil
	}
	plan, err := s.opts.Client.ClusterPlan(r.Context())
	if err != nil {
		return page{}, err
	}
	body.Plan = display.DescribePlan(&plan)
	slices.SortStableFunc(body.Hosts.Rows, func(a, b display.Row) int { return names.Compare(a.Cells[0], b.Cells[0]) })
	body.Steps.Title, body.Steps.Note = "", display.ScoreNote+" "+body.Steps.Note
	body.Notes = append(s.listPlanUnknowns(), body.Notes...)
	body.Cards = listStepCards(&plan)
	body.offerSteps(&plan, s.newReach(c))

	ctx, cancel := limitPatience(r)
	defer cancel()
	body.Load = s.askPlanCharts(c, &plan, r.URL.Query()).await(ctx, nil)
	return out, nil
}

// listPlanUnknowns returns what an assessment could not read, and might forbid a step.
func (s *Server) listPlanUnknowns() (notes []string) {
	if s.assessment == nil {
		return nil
	}

	deciding := []api.AssessSubject{
		api.SubjectGuests, api.SubjectStorage, api.SubjectNetworks, api.SubjectCPUModels,
	}
	for _, unknown := range s.assessment.Findings.Unknowns {
		if slices.Contains(deciding, unknown.Subject) {
			notes = append(notes, unknown.Text)
		}
	}

	return notes
}

func (b *planBody) offerSteps(plan *api.ClusterPlan, reach actions.Reach) {
	reachesAll := true
	for i, step := range plan.Steps {
		isReachable := reach.Has(step.Move.From.Name) && step.AdviseOnly == ""
		reachesAll = reachesAll && isReachable

		switch {
		case isReachable:
			b.Cards[i].Apply = linkToApproval("Apply…", url.Values{"plan": {plan.ID}, "vm": {step.Move.VMs[0].ID}})
		case step.AdviseOnly == "":
			b.Cards[i].Apply = []action{{Command: actions.PlanCommand(plan.ID, step.Move.VMs[0].Name)}}
		}
	}

	if reachesAll && display.AwaitsOperator(plan) {
		b.ApplyAll = linkToApproval("Apply all steps…", url.Values{"plan": {plan.ID}})
	}
}

func linkToApproval(text string, steps url.Values) []action {
	return []action{{Text: text, To: "/plan/apply?" + steps.Encode()}}
}
