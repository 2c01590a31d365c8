package health

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/agent/internal/hostcall"
	"headroom/planner"
)

const (
	// maxProblems limits each list, so that a report fits into one answer. The most severe problems are kept.
	maxProblems = 64
	// maxOfOneCode keeps one kind of problem from crowding out the others.
	maxOfOneCode = 16
	maxName      = 64 // bytes
)

// Problem is a problem as hosts store and exchange it.
type Problem struct {
	Code    Code           `json:"code"`
	HostID  planner.HostID `json:"host_id,omitempty"`
	Host    string         `json:"host,omitempty"`
	Subject string         `json:"subject,omitempty"`
	Text    string         `json:"text"`
	Since   time.Time      `json:"since"`
}

type problemKey string

func (p Problem) trackingKey() problemKey {
	return problemKey(string(p.Code) + "/" + string(p.HostID) + "/" + p.Subject)
}

// plainWord is what may stand in a command that an administrator copies.
var plainWord = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)

func (p Problem) renderForAPI() api.HealthProblem {
	kind := p.Code.findKind()
	host := cmp.Or(plainWord.FindString(p.Host), "the host")
	id := cmp.Or(plainWord.FindString(string(p.HostID)), "ID")
	return api.HealthProblem{Code: string(p.Code), Severity: kind.severity, Host: p.Host, HostID: string(p.HostID), Subject: p.Subject,
		Since: p.Since, Text: p.Text, Remedy: strings.NewReplacer("{host}", host, "{id}", id).Replace(kind.remedy), DisablesHost: kind.disablesHost}
}

func renderAll(problems []Problem) []api.HealthProblem {
	out := []api.HealthProblem{}
	for _, p := range normalizeProblems(problems) {
		out = append(out, p.renderForAPI())
	}
	return out
}

// normalizeProblems returns the problems by severity, without duplicates, within the limits, and with printable texts.
func normalizeProblems(problems []Problem) []Problem {
	sorted := slices.SortedStableFunc(slices.Values(problems), func(a, b Problem) int {
		return cmp.Or(b.Code.Severity().Rank()-a.Code.Severity().Rank(), cmp.Compare(a.trackingKey(), b.trackingKey()))
	})
	var out []Problem
	counts := map[Code]int{}
	for _, p := range slices.CompactFunc(sorted, func(a, b Problem) bool { return a.trackingKey() == b.trackingKey() }) {
		counts[p.Code]++
		if counts[p.Code] <= maxOfOneCode && len(out) < maxProblems {
			out = append(out, Problem{Code: cleanName(p.Code), HostID: cleanName(p.HostID), Host: cleanName(p.Host),
				Subject: cleanName(p.Subject), Text: hostcall.CleanText(p.Text, hostcall.MaxText), Since: p.Since})
		}
	}
	return out
}

// cleanName makes a name or an ID from another host fit to be shown.
func cleanName[T ~string](name T) T { return hostcall.CleanText(name, maxName) }

// tracker turns the findings of successive checks into problems that begin and end.
type tracker map[problemKey]*trackedProblem

type trackedProblem struct {
	Problem
	hasBegun bool
	// present counts the checks that have found it, and absent those since the last one that did.
	present, absent int
}

// adoptProblems adds problems whose beginning was published already.
func (t tracker) adoptProblems(problems []Problem) {
	for _, p := range problems {
		if known := t[p.trackingKey()]; known == nil || !known.hasBegun {
			t[p.trackingKey()] = &trackedProblem{Problem: p, hasBegun: true}
		}
	}
}

// applyFindings takes the findings of one check.
func (t tracker) applyFindings(findings []Problem) (began, ended []Problem) {
	for _, known := range t {
		known.absent++
	}
	for _, p := range normalizeProblems(findings) {
		known := t[p.trackingKey()]
		if known == nil {
			p.Since = cmp.Or(p.Since, time.Now().UTC())
			known = &trackedProblem{Problem: p}
			t[p.trackingKey()] = known
		}
		known.Host, known.Text, known.absent = p.Host, p.Text, 0
		known.present++
		if !known.hasBegun && known.present > p.Code.findKind().beginDelay {
			known.hasBegun = true
			began = append(began, known.Problem)
		}
	}
	for key, known := range t {
		switch {
		case known.absent > 0 && !known.hasBegun:
			delete(t, key)
		case known.absent > known.Code.findKind().endDelay:
			delete(t, key)
			ended = append(ended, known.Problem)
		}
	}
	return began, ended
}

func (t tracker) listBegun() []Problem {
	var out []Problem
	for _, known := range t {
		if known.hasBegun {
			out = append(out, known.Problem)
		}
	}
	return normalizeProblems(out)
}
