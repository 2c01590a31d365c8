package health

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/internal/ha"
	"headroom/internal/shell"
	"headroom/planner"
)

const (
	// maxProblems limits each list, so that a report fits into one answer. The most severe problems are kept.
	maxProblems = 64
	// maxOfOneCode keeps one kind of problem from crowding out the others.
	maxOfOneCode = 16
	// maxUnreachable replaces that limit for hosts, of which one incident can affect all.
	maxUnreachable = 32
	maxName        = 64 // bytes
)

// Problem is a problem as hosts store and exchange it.
type Problem struct {
	Code    Code           `json:"code"`
	HostID  planner.HostID `json:"host_id,omitempty"`
	Host    string         `json:"host,omitempty"`
	Subject string         `json:"subject,omitempty"`
	Text    string         `json:"text"`
	Since   time.Time      `json:"since"`
	// ClearSince is set while a problem that has not ended yet is no longer found.
	ClearSince time.Time `json:"clear_since,omitzero"`
	// IsUnannounced is true while a silence holds back the event of its beginning.
	IsUnannounced bool `json:"unannounced,omitempty"`
	// IsPartOfIsolation is true while the notification of its reporter's isolation stands for its own.
	IsPartOfIsolation bool `json:"part_of_isolation,omitempty"`
	// Cause is set for an unreachable host, and chooses the remedy.
	Cause api.FailureCause `json:"cause,omitempty"`
	// IsContradiction is true for a rule that another rule of the same VM breaks.
	IsContradiction bool `json:"contradiction,omitempty"`
	// Witnesses are set for a problem between hosts.
	Witnesses witnesses `json:"witnesses,omitzero"`
	// IsUnknown marks a finding that continues the problem if it has begun, because its end could not be observed.
	IsUnknown bool `json:"-"`
	// IsPremature marks a finding that does not let the problem begin yet. Once it would have, the verdict is unknown.
	IsPremature bool `json:"-"`
	// IsResolved marks a finding that ends the problem without the usual delay.
	IsResolved bool `json:"-"`
}

type problemKey string

func (p Problem) trackingKey() problemKey {
	return problemKey(string(p.Code) + "/" + string(p.HostID) + "/" + p.Subject)
}

// plainWord is what may stand in a command that an administrator copies.
var plainWord = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)

// failoverRemedies are by subject.
var failoverRemedies = map[string]string{
	subjectQuorum:         ha.Remedy,
	api.SubjectHARecovery: "run `headroom capacity`: it says what those nodes lack, and prints the HA rules that exclude them",
	api.SubjectHACrowding: api.HACrowdingRemedy,
}

// subjectTerraform is the subject of VMTiedToHost for the guests that are held for Terraform.
const subjectTerraform = "terraform"

// subjectUnmarked is its subject while the statement on unmarked guests is missing.
const subjectUnmarked = "unmarked"

const terraformRemedy = "to let them migrate, prepare them as " + api.Guide + " says; if all are prepared, run `headroom accept --terraform`"

const contradictionRemedy = "remove one of the two rules; `headroom rules` lists them"

func (p Problem) renderForAPI() api.HealthProblem {
	kind := p.Code.findKind()
	host := cmp.Or(plainWord.FindString(p.Host), "the host")
	id := cmp.Or(plainWord.FindString(string(p.HostID)), "ID")
	subject := cmp.Or(plainWord.FindString(p.Subject), "SUBJECT")
	if p.Code == Contention { // that for CPU is stored and sent without a subject
		p.Subject = cmp.Or(p.Subject, string(api.ResourceCPU))
	}
	if p.Code == FailoverLost {
		kind.remedy = cmp.Or(failoverRemedies[p.Subject], kind.remedy)
	}
	if p.Code == VMTiedToHost && p.Subject == subjectTerraform {
		kind.remedy = terraformRemedy
	}
	if p.Code == VMTiedToHost && p.Subject == subjectUnmarked {
		kind.remedy = api.UnmarkedRemedy
	}
	if p.IsContradiction {
		kind.remedy = contradictionRemedy
	}
	if p.Code == HostUnreachable {
		kind.remedy = cmp.Or(failureRemedies[p.Cause], kind.remedy)
	}
	if p.Code == HostUnreachable && p.Subject == subjectIsolated {
		kind.remedy = isolationRemedy
	}
	return api.HealthProblem{Code: string(p.Code), Severity: kind.severity, Host: p.Host, HostID: string(p.HostID), Subject: p.Subject,
		Since: p.Since, ClearSince: p.ClearSince, Text: p.Text,
		Remedy:       strings.NewReplacer("{host}", host, "{id}", shell.Quote(id), "{subject}", subject).Replace(kind.remedy),
		DisablesHost: kind.disablesHost}
}

// Render returns a problem from another host with printable texts, and with this host's severity and remedy.
func Render(p Problem) api.HealthProblem { return renderAll([]Problem{p})[0] }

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
		limit := maxOfOneCode
		if p.Code == HostUnreachable {
			limit = maxUnreachable
		}
		if counts[p.Code] <= limit && len(out) < maxProblems {
			out = append(out, Problem{Code: cleanName(p.Code), HostID: cleanName(p.HostID), Host: cleanName(p.Host),
				Subject: cleanName(p.Subject), Text: cluster.CleanText(p.Text, cluster.MaxText),
				Since: p.Since, ClearSince: p.ClearSince, IsUnannounced: p.IsUnannounced, Cause: cleanName(p.Cause),
				IsContradiction: p.IsContradiction, IsPartOfIsolation: p.IsPartOfIsolation, IsPremature: p.IsPremature, Witnesses: p.Witnesses.cleanIDs()})
		}
	}
	return out
}

// cleanName makes a name or an ID from another host fit to be shown.
func cleanName[T ~string](name T) T { return cluster.CleanText(name, maxName) }
