package sites

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
)

// Disagreement is a difference between two answers about the hosts, their problems or the plan.
const Disagreement Fault = "disagreement"

// topic is something that several answers tell.
type topic string

const (
	topicStates   topic = "the hosts' states"
	topicMissing  topic = "the missing hosts"
	topicProblems topic = "the problems"
	topicPlan     topic = "the plan"
)

// statement is what one answer tells of a topic.
type statement struct {
	topic        topic
	source, text string
}

// checkAgreement asks every host that has an agent, and compares all answers on each topic with the first.
func (j *judge) checkAgreement() {
	time.Sleep(time.Second / 3) // so that no agent samples between two questions
	first := map[topic]statement{}
	for _, h := range j.Hosts {
		if h.stop == nil {
			continue
		}
		for _, s := range h.listStatements() {
			s.source += " on " + h.Name
			known, isKnown := first[s.topic]
			if !isKnown {
				first[s.topic] = s
				continue
			}
			j.Comparisons++
			if s.text != known.text {
				j.report(Disagreement, "about %s, %s says %q, and %s says %q", s.topic, known.source, known.text, s.source, s.text)
			}
		}
	}
}

// checkAgreementOnAbsence is checkAgreement with one host cordoned and the agent of another stopped.
func (j *judge) checkAgreementOnAbsence() {
	Ask[api.Cordon](j.Hosts[0], "PUT /cordon", api.CordonRequest{})
	j.Hosts[1].StopAgent()
	time.Sleep(4 * time.Minute)
	j.checkAgreement()
}

func (h *Host) listStatements() []statement {
	members := Ask[api.List[api.Member]](h, "GET /members", nil).Items
	health := Ask[api.Health](h, "GET /health", nil)
	cluster := Ask[api.Cluster](h, "GET /cluster", nil)
	plan := h.AskPlan()
	report := Ask[api.ClusterReport](h, "GET /cluster/report?back_s=600", nil).Assessment
	nameMissing := func(m api.SilentHost) string { return m.Host + " " + string(m.Reason) }
	nameProblem := func(p api.HealthProblem) string { return p.Code + " " + p.Host }
	return []statement{
		{topicStates, "members", joinSorted(members, func(m api.Member) string { return fmt.Sprint(m.Name, m.State) })},
		{topicStates, "cluster", joinSorted(cluster.Hosts, func(m api.ClusterHost) string { return fmt.Sprint(m.Name, m.State) })},
		{topicMissing, "plan", joinSorted(plan.Missing, nameMissing)},
		{topicMissing, "report", joinSorted(report.Missing, nameMissing)},
		{topicMissing, "capacity", joinSorted(Ask[api.Capacity](h, "GET /capacity", nil).Silent, nameMissing)},
		{topicProblems, "health", joinSorted(health.Problems, nameProblem)},
		{topicProblems, "cluster", joinSorted(cluster.Problems, nameProblem)},
		{topicProblems, "status", joinSorted(Ask[api.Status](h, "GET /status", nil).Problems, nameProblem)},
		{topicPlan, "plan", plan.ID},
		{topicPlan, "report", report.Plan.ID},
	}
}

func joinSorted[T any](list []T, describe func(T) string) string {
	var texts []string
	for _, item := range list {
		texts = append(texts, describe(item))
	}
	slices.Sort(texts)
	return strings.Join(texts, ", ")
}

// TakeRequests returns how many requests of each method the agents have sent each other since the last call.
func (s *Site) TakeRequests() map[string]int { return s.network.TakeCalls() }
