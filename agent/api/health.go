package api

import (
	"context"
	"net/http"
	"slices"
	"time"
)

// Health is the list of the cluster's problems.
type Health struct {
	// Verdict says whether the cluster is healthy.
	Verdict Verdict `json:"verdict,omitzero"`
	// CheckedAt is zero until the agent has checked the cluster, some seconds after its start.
	CheckedAt time.Time `json:"checked_at,omitzero"`
	// Problems has the most severe ones first.
	Problems []HealthProblem `json:"problems"`
	// Unchecked names the hosts whose own problems are unknown, because they do not answer or run an earlier release.
	Unchecked []string `json:"unchecked,omitempty"`
	// Failures are the unreachable hosts, with the states of their guests.
	Failures []HostFailure `json:"failures,omitempty"`
	// Silences are those in effect on the answering host.
	Silences []Silence `json:"silences,omitempty"`
}

// HealthProblem is something that needs attention. Code, HostID and Subject identify it.
type HealthProblem struct {
	// Code is stable, and the troubleshooting guide explains each. A later release may add more.
	Code     string   `json:"code"`
	Severity Severity `json:"severity" schema:"enum: [info, warning, critical]"`
	// Host and HostID are empty for a problem of the cluster as a whole.
	Host   string `json:"host,omitempty"`
	HostID string `json:"host_id,omitempty"`
	// Subject distinguishes problems with the same code and host, for example by a VM or a setting.
	Subject string    `json:"subject,omitempty"`
	Since   time.Time `json:"since"`
	Text    string    `json:"text"`
	Remedy  string    `json:"remedy"`
	// DisablesHost is true if the host cannot work in the cluster until the problem is fixed.
	DisablesHost bool `json:"disables_host,omitempty"`
	// ClearSince is set if the problem is no longer found, and is only listed in case it returns.
	ClearSince time.Time `json:"clear_since,omitzero"`
	// Silence is the one that covers the problem, if any.
	Silence *Silence `json:"silence,omitempty"`
	// IsSilencedElsewhere is true if another host holds its notification back, by a silence that this host lacks.
	IsSilencedElsewhere bool `json:"silenced_elsewhere,omitempty"`
}

// Summary returns the text, preceded by the host if there is one.
func (p HealthProblem) Summary() string {
	if p.Host == "" {
		return p.Text
	}
	return p.Host + ": " + p.Text
}

// NeedsAttention reports whether the problem is a warning or critical, and is not silenced.
func (p HealthProblem) NeedsAttention() bool { return p.Severity != SeverityInfo && p.Silence == nil }

// Severity says how urgent a HealthProblem is.
type Severity string

// The severities, from the lowest to the highest.
const (
	SeverityInfo     Severity = "info"
	SeverityWarning  Severity = "warning"
	SeverityCritical Severity = "critical"
)

// Rank is higher for a more urgent severity, and negative for an unknown one.
func (s Severity) Rank() int {
	return slices.Index([]Severity{SeverityInfo, SeverityWarning, SeverityCritical}, s)
}

// Acknowledgement selects alarms and deaths of VMs. An empty field matches all.
type Acknowledgement struct {
	Code    string `json:"code,omitempty"`
	Subject string `json:"subject,omitempty"`
}

// The codes of the problems that an operator can acknowledge.
const (
	ProblemAlarm  = "alarm"
	ProblemVMDied = "vm_died"
	// ProblemGuestsLeftOff is only acknowledged by its code.
	ProblemGuestsLeftOff = "guests_left_off"
)

// Covers reports whether the acknowledgement removes a problem.
func (a Acknowledgement) Covers(p HealthProblem) bool {
	isIncident := p.Code == ProblemAlarm || p.Code == ProblemVMDied
	hasCode := a.Code == "" || a.Code == p.Code
	hasSubject := a.Subject == "" || a.Subject == p.Subject

	return isIncident && hasCode && hasSubject
}

var healthRoutes = []route{{
	pattern: "GET /health", access: forReaders,
	id: "getHealth", summary: "The problems of the cluster",
	handler: answerValue(useHealth, HealthService.Health),
}, {
	pattern: "GET /health/connections", access: forReaders,
	id: "checkConnections", summary: "Connect to the other hosts in both directions now, and compare the clocks",
	handler: answerRequest(useHealth, func(s HealthService, r *http.Request) (Health, error) {
		return s.CheckConnections(r.Context()), nil
	}),
}, {
	pattern: "DELETE /health/alarms", access: forOperators, audit: "acknowledge",
	id: "acknowledgeAlarms", summary: "Remove the alarms of this host from the problems, and return them",
	handler: answerValue(useHealth, func(s HealthService) Health { return s.AcknowledgeAlarms(Acknowledgement{}) }),
}, {
	pattern: "POST /health/alarms/delete", access: forOperators, audit: "acknowledge",
	id: "acknowledgeSomeAlarms", summary: "Remove some alarms or deaths of this host from the problems, and return them",
	failures: []int{400},
	handler: answerBody(useHealth, func(s HealthService, _ *http.Request, req Acknowledgement) (Health, error) {
		return s.AcknowledgeAlarms(req), nil
	}),
}}

// Health returns the cluster's problems as of the agent's last check.
func (c *Client) Health(ctx context.Context) (Health, error) {
	return get[Health](ctx, c, "/health", nil)
}

// CheckConnections lets the host connect to its peers in both directions now, and compare their clocks.
func (c *Client) CheckConnections(ctx context.Context) (Health, error) {
	return get[Health](ctx, c, "/health/connections", nil)
}

// Acknowledge removes some of the host's alarms and deaths from the list of problems, and returns them.
func (c *Client) Acknowledge(ctx context.Context, which Acknowledgement) (Health, error) {
	return sendCommand[Health](ctx, c, http.MethodPost, "/health/alarms/delete", which)
}
