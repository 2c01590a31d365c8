package ui

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/actions"
	"headroom/cmd/headroom/display"
	"headroom/internal/rulekind"
)

// askBody is the question before an action.
type askBody struct {
	confirmation
	actions.Arguments

	Question string
	Action   actions.Action
	// State is what the action would change, and About what happens then.
	State, About string
	Targets      []actions.Target // empty: there is no choice
	Decision     *api.Decision
	DecisionLink string
	// Away are the VMs that a return is about, as far as the latest migrations tell.
	Away    []string
	Preview *drainPreview
	Auto    *autoPreview
	// RuleChange replaces the form where headroom cannot change rules.
	RuleChange *ruleChange
}

// choice is an option of a form.
type choice struct{ Value, Text string }

var (
	ruleKinds  = listRuleKinds()
	ruleLevels = []choice{{"", "must"}, {"should", "should"}, {"must-not", "must not (hosts only)"}, {"should-not", "should not (hosts only)"}}
)

// listRuleKinds returns the kinds of rule, beginning with the most common: the one that keeps VMs apart.
func listRuleKinds() (out []choice) {
	for _, kind := range rulekind.Table {
		option := choice{kind.Name, kind.Name + ": " + kind.Help}
		if len(kind.Values) > 1 {
			option.Text = kind.Name + ": " + strings.Join(kind.Values, ", ")
		}

		if kind.Levels[0].Effect == rulekind.Forbid {
			out = append([]choice{option}, out...)
		} else {
			out = append(out, option)
		}
	}
	return out
}

// readArguments reads the address of a question, or its form.
func readArguments(form url.Values) actions.Arguments {
	return actions.Arguments{
		Host: form.Get("on"), What: form.Get("what"), To: form.Get("to"), Reason: form.Get("reason"), Hours: form.Get("hours"),
		Drain:    actions.DrainOptions{Flags: form["flag"], MaxDowntimeMS: form.Get("downtime"), EmptyBy: form.Get("at")},
		Silence:  api.Silence{Code: form.Get("code"), Host: form.Get("host"), Subject: form.Get("subject")},
		Rule:     api.Rule{Kind: form.Get("kind"), Value: form.Get("value"), Level: form.Get("level")},
		Capacity: actions.Capacity{Name: form.Get("name"), Cores: form.Get("cores"), GiB: form.Get("gib"), From: form.Get("from")},
	}
}

// pendingAction is an order that a request is about, with the client of its host.
type pendingAction struct {
	name    display.ActionName
	action  actions.Action
	args    actions.Arguments
	client  *api.Client
	cluster *api.Cluster
}

func (s *Server) readAction(r *http.Request, form url.Values) (p pendingAction, err error) {
	p = pendingAction{name: display.ActionName(r.PathValue("action")), args: readArguments(form), client: s.opts.Client}
	var ok bool
	if p.action, ok = actions.ByName[p.name]; !ok {
		return p, fmt.Errorf("%w: there is no action %s", api.ErrNotFound, p.name)
	}
	c, err := s.opts.Client.Cluster(r.Context(), 0)
	p.args.SubjectName = actions.NameSubject(&c, p.args.Silence.Subject)
	if p.cluster = &c; err != nil || p.action.IsForCluster {
		return p, err
	}
	reach := s.newReach(p.cluster)
	p.args.Host = cmp.Or(p.args.Host, reach.Own)
	p.client, err = reach.Connect(p.client, p.args.Host)
	return p, err
}

// findNextPage returns the page that shows what an order has changed.
func (p *pendingAction) findNextPage() string {
	switch p.name {
	case display.ActionReserve, display.ActionRelease:
		return "/room"
	case display.ActionDrain, display.ActionUndrain, display.ActionReturn, display.ActionCordon, display.ActionUncordon:
		return hostLink(p.args.Host)
	case display.ActionSilence, display.ActionUnsilence:
		return "/problems"
	case display.ActionCancelMigration:
		return "/migrations"
	case display.ActionAddRule, display.ActionRemoveRule:
		return vmLink(p.args.Host, p.args.What)
	}
	return "/"
}

func (s *Server) askAction(r *http.Request, fields url.Values) (question, error) {
	p, err := s.readAction(r, fields)
	if err != nil {
		return question{}, err
	}

	body := s.newAskBody(&p)
	q := question{confirmation: &body.confirmation, facts: []string{body.Question, body.State}}
	q.page = page{name: "ask", Title: body.Question, Frame: s.newFrame(p.cluster, ""), Body: body}
	q.run = func(ctx context.Context) (result, error) {
		text, err := p.action.Give(ctx, p.client, body.Arguments)
		return result{Text: text, Next: p.findNextPage()}, err
	}

	switch ctx := r.Context(); {
	case p.name == display.ActionDrain:
		hasOptions := fields.Has("hours") || fields.Has("flag")
		body.addDrainPreview(ctx, p.client, hasOptions)
		q.facts, q.details = append(q.facts, body.Preview.facts...), body.Preview.destinations
	case p.name == display.ActionSetMode && p.args.What == "auto":
		body.Auto = s.previewAuto(ctx)
		q.facts = append(q.facts, body.Auto.facts...)
		q.details = body.Auto.destinations
	case p.name == display.ActionAddRule, p.name == display.ActionRemoveRule:
		s.checkRuleQuestion(ctx, &p, body)
	case p.name == display.ActionReturn:
		body.Away = actions.ListDrainedVMs(p.cluster, p.args.Host)
	case p.name == display.ActionMigrate:
		body.refuseIfStale(actions.WhyMigrationIsStale(p.cluster, p.args))
	case p.action.IsAnswer:
		d, err := p.client.Decision(ctx, p.args.What)
		if err != nil {
			return question{}, err
		}
		body.Decision, body.DecisionLink = &d, decisionLink(p.args.Host, d.ID)
		q.facts = append(q.facts, d.VM+" to "+d.To, d.Answer)
		body.refuseIfStale(whyUnanswerable(&d))
	}

	return q, nil
}

// refuseIfStale takes why the subject of the question has ended, or "".
func (b *askBody) refuseIfStale(why string) {
	if why != "" {
		b.refuse(fmt.Errorf("this question is out of date: %s", why))
	}
}

// whyUnanswerable returns "" while a decision can be answered.
func whyUnanswerable(d *api.Decision) string {
	switch {
	case d.Answer != "":
		return "the migration is already " + d.Answer
	case d.ExpiresAt != nil && d.ExpiresAt.Before(time.Now()):
		return "the request has expired"
	}

	return d.Ended
}

func (s *Server) newAskBody(p *pendingAction) *askBody {
	subject := p.args
	subject.To = "" // the form has the choice

	body := &askBody{Question: p.action.Question(subject), Action: p.action, Arguments: p.args, About: p.action.About}
	body.Back, body.State = p.findNextPage(), actions.DescribeState(p.name, p.cluster, p.args)
	if !s.opts.Client.IsRemote() {
		body.About += " " + p.action.LocalLimit
	}
	if p.action.TakesHost {
		body.Targets = actions.ListTargets(p.cluster, p.args.Host)
	}
	return body
}

func (s *Server) routeActions(pages router) {
	pages.ask("/do/{action}", s.askAction)
	pages.ask("/plan/apply", s.askApproval)
	pages.HandleFunc("POST /plan/stop", s.stopSteps)
}
