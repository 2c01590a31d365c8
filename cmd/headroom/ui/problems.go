package ui

import (
	"net/http"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/actions"
	"headroom/cmd/headroom/display"
	"headroom/internal/verdict"
)

// problemsBody is the page of all problems and silences.
type problemsBody struct {
	Health api.Health
	// Alerts counts those of the Problems that need attention.
	Alerts int
	// Shortage is the verdict of the front page while a host is short of a resource. That is listed only once it has lasted.
	Shortage string
	Problems []problemLine
	Silences []silenceLine
}

type problemLine struct {
	api.HealthProblem
	Actions []action
}

type silenceLine struct {
	api.Silence
	// Scope names a VM by its name.
	Scope   string
	Actions []action
}

func listProblemLines(problems []api.HealthProblem, reach actions.Reach) (lines []problemLine) {
	for _, p := range problems {
		line := problemLine{HealthProblem: p}
		if p.NeedsAttention() {
			scope := api.Silence{Code: p.Code, Host: p.Host, Subject: p.Subject}
			line.Actions = offerAction(reach, "Silence…", display.ActionSilence, actions.Arguments{Silence: scope})
		}
		lines = append(lines, line)
	}
	return lines
}

func (s *Server) showProblems(r *http.Request) (page, error) {
	c, err := s.loadCluster(r.Context())
	if err != nil {
		return page{}, err
	}
	health, err := s.opts.Client.Health(r.Context())
	if err != nil {
		return page{}, err
	}
	health.Verdict = verdict.JudgeHealth(health.Problems, health.Verdict)
	reach := s.newReach(c)
	body := problemsBody{Health: health, Problems: listProblemLines(health.Problems, reach)}
	for _, silence := range health.Silences {
		named := silence
		named.Subject = actions.NameSubject(c, silence.Subject)
		remove := offerAction(reach, "Remove…", display.ActionUnsilence, actions.Arguments{Silence: silence})
		body.Silences = append(body.Silences, silenceLine{silence, named.Scope(), remove})
	}

	isShort := func(h api.ClusterHost) bool {
		return h.Overview != nil && slices.ContainsFunc(h.Overview.Shortages, api.Shortage.IsMeasured)
	}
	if now := time.Now(); slices.ContainsFunc(c.Hosts, isShort) {
		body.Shortage = display.NewHeadline(c, display.DescribeHosts(c, now), now).Verdict
	}

	checked := *c // the header counts the problems that the page lists
	checked.Problems = health.Problems
	body.Alerts = len(display.ListAlerts(&checked))
	return page{name: "problems", Title: "Problems", Frame: s.newFrame(&checked, "problems"), Body: body}, nil
}
