package ui

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/actions"
	"headroom/cmd/headroom/display"
)

// resultTime is how long the page of the plan begins with the result of an approval, once it has been seen.
const resultTime = 2 * time.Minute

// approval has the steps that this server is applying, or has last applied.
type approval struct {
	mu      sync.Mutex
	token   string // of the form that has started it
	owner   *session
	results []actions.StepResult
	stop    context.CancelFunc // nil: it has ended
	// isStopping is true while the last step runs, so that its result is still learned.
	isStopping bool
	seenAt     time.Time // when its owner first saw that it has ended
}

// progress is an approval on the page of the plan. The zero value is none.
type progress struct {
	Summary string
	Steps   display.Table
	// Token is empty unless the steps are running.
	Token      string
	IsStopping bool
}

// startApproval applies steps in the background, until they are done or stopped.
func (s *Server) startApproval(r *http.Request, migrations []api.PlanMove) error {
	a := &s.approval
	a.mu.Lock()
	defer a.mu.Unlock()

	if a.stop != nil {
		return fmt.Errorf("%w: other steps are being applied: wait for them, or stop them", api.ErrConflict)
	}

	ctx, stop := context.WithCancel(context.Background())
	a.token, a.owner = r.PostForm.Get(tokenField), s.findSession(r)
	a.results, a.stop, a.seenAt = actions.ListPending(migrations), stop, time.Time{}
	a.isStopping = false

	go func() {
		defer stop()

		_, _ = actions.ApplyPlan(ctx, s.opts.Client, migrations, a.setResult) // the results have the failure
		s.forgetAnswers()

		a.mu.Lock()
		defer a.mu.Unlock()
		a.stop = nil
	}()

	return nil
}

func (a *approval) setResult(step int, r actions.StepResult) {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.results[step] = r
	if a.isStopping && r.State != actions.Migrating {
		a.stop()
	}
}

// stopSteps stops only the approval that the page has shown.
func (s *Server) stopSteps(w http.ResponseWriter, r *http.Request) {
	token, a := r.PostFormValue(tokenField), &s.approval

	a.mu.Lock()
	if a.stop != nil && a.token == token {
		a.isStopping = true

		if slices.ContainsFunc(a.results, func(r actions.StepResult) bool { return r.State == actions.Waiting }) {
			a.stop()
		}
	}

	a.mu.Unlock()

	http.Redirect(w, r, "/plan", http.StatusSeeOther)
}

// stoppedStates replace the temporary states once an approval has ended.
var stoppedStates = map[actions.StepState]string{
	actions.Pending: "not started", actions.Waiting: "not started",
}

// describeProgress shows running steps to every browser, and their result to the one that has approved them.
func (a *approval) describeProgress(browser *session) progress {
	a.mu.Lock()
	defer a.mu.Unlock()

	if a.stop != nil && a.isStopping {
		steps := tabulateResults(a.results, stoppedStates)

		return progress{Summary: "The plan stops after this step.", Steps: steps, Token: a.token, IsStopping: true}
	}

	if a.stop != nil {
		return progress{Summary: "The plan is being applied.", Steps: tabulateResults(a.results, nil), Token: a.token}
	}

	if a.owner == nil || a.owner != browser {
		return progress{}
	}

	if a.seenAt.IsZero() {
		a.seenAt = time.Now()
	}

	if time.Since(a.seenAt) > resultTime {
		return progress{}
	}

	return progress{Summary: summariseResults(a.results), Steps: tabulateResults(a.results, stoppedStates)}
}

func summariseResults(results []actions.StepResult) string {
	counts := map[actions.StepState]int{}
	for _, r := range results {
		counts[r.State]++
	}

	parts := []string{fmt.Sprintf("Applied %d of %s", counts[actions.Migrated], display.Count(len(results), "step"))}
	addCount := func(count int, text string) {
		if count > 0 {
			parts = append(parts, fmt.Sprint(count, " ", text))
		}
	}

	addCount(counts[actions.Dropped], "dropped")
	addCount(counts[actions.Failed], "failed")
	addCount(counts[actions.Pending]+counts[actions.Waiting], "not started")

	return strings.Join(parts, "; ") + "."
}

func tabulateResults(results []actions.StepResult, renamed map[actions.StepState]string) display.Table {
	describeState := func(r actions.StepResult) string {
		state := cmp.Or(renamed[r.State], string(r.State))
		if r.Reason != "" {
			state += ": " + actions.OmitErrorClasses(r.Reason)
		}

		return state
	}

	columns := display.Embed(func(r actions.StepResult) *api.PlanMove { return &r.Migration }, stepColumns...)
	columns = append(columns, display.Column[actions.StepResult]{Head: "State", Cell: describeState})

	return columns.Tabulate(results, display.NoGaps)
}

// applyBody is the question before an approval.
type applyBody struct {
	confirmation

	Question string
	Steps    display.Table
	Plan     string
	VMs      []string
}

func (s *Server) askApproval(r *http.Request, fields url.Values) (question, error) {
	c, err := s.opts.Client.Cluster(r.Context(), 0)
	if err != nil {
		return question{}, err
	}

	body := &applyBody{Plan: fields.Get("plan"), VMs: fields["vm"]}

	migrations, err := s.readSteps(r.Context(), body.Plan, body.VMs)
	if err != nil {
		return question{}, err
	}

	q := question{confirmation: &body.confirmation}
	body.Back = "/plan"

	migrations = keepOpenSteps(migrations, &c)
	body.Steps = stepColumns.Tabulate(migrations, display.NoGaps)

	for _, m := range migrations {
		q.facts = append(q.facts, m.VMs[0].ID+" to "+m.To.ID)
	}

	body.Question = "Apply " + display.Count(len(migrations), "step") + " of the plan?"
	if len(migrations) == 0 {
		body.Question = "Nothing is left to apply"
		body.refuse(fmt.Errorf("the VMs of plan %s have migrated since", body.Plan))
	}

	q.page = page{name: "apply", Title: body.Question, Frame: s.newFrame(&c, "plan"), Body: body}
	q.run = func(context.Context) (result, error) {
		// The page of the plan begins with the steps, which say more than a notice could.
		return result{Next: "/plan"}, s.startApproval(r, migrations)
	}

	return q, nil
}

// readSteps returns the steps of some VMs, or without any those of the whole plan.
func (s *Server) readSteps(ctx context.Context, plan string, vms []string) ([]api.PlanMove, error) {
	migrations, err := s.opts.Client.FindPlan(ctx, plan)
	if err != nil {
		return nil, err
	}

	migrations, err = actions.SelectSteps(migrations, vms)
	if err != nil {
		return nil, err
	}

	return migrations, actions.CheckReach(ctx, s.opts.Client, migrations)
}

// keepOpenSteps omits the steps whose VMs are known to have left their source.
func keepOpenSteps(migrations []api.PlanMove, c *api.Cluster) (open []api.PlanMove) {
	hosts := map[string]string{} // by VM, after the steps so far
	for _, vm := range display.ListVMs(c) {
		hosts[vm.ID] = vm.Host
	}

	for _, m := range migrations {
		mayBeThere := func(vm api.PlanName) bool { return hosts[vm.ID] == "" || hosts[vm.ID] == m.From.Name }
		if !slices.ContainsFunc(m.VMs, mayBeThere) {
			continue
		}

		open = append(open, m)
		for _, vm := range m.VMs {
			hosts[vm.ID] = m.To.Name
		}
	}

	return open
}
