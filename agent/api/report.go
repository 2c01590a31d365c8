package api

import (
	"context"
	"net/http"
	"time"
)

// ClusterReport is the reports of all hosts.
type ClusterReport struct {
	At         time.Time    `json:"at"`
	From       time.Time    `json:"from"`
	Name       string       `json:"name"`
	Hosts      []HostReport `json:"hosts"` // sorted by name
	Assessment *Assessment  `json:"assessment,omitempty"`
	// Health is the verdict of Health.
	Health Verdict `json:"health,omitzero"`
	// Problems are the open warnings and critical problems, the most severe first.
	Problems []HealthProblem `json:"problems,omitempty"`
	// Guests has the present vmids, on a platform that numbers its guests.
	Guests []NumberedGuest `json:"guests,omitempty"`
}

// HostReport is the report of one host. If it did not answer, Problem says why, and Report
// is null.
type HostReport struct {
	Name    string  `json:"name"`
	Problem string  `json:"problem,omitempty"` // why there is no report
	Report  *Report `json:"report"`
	// IsAsleep says that Report is missing because the host sleeps.
	IsAsleep bool `json:"is_asleep,omitempty"`
}

// Report is what happened on one host since From. Contention is the VMs' demand for cores
// that the host could not serve, in core-seconds.
type Report struct {
	At   time.Time `json:"at"`
	From time.Time `json:"from"`
	Mode string    `json:"mode"` // now
	// MeasuredS is how long the agent measured since MeasuredFrom, which is null if it never
	// did.
	MeasuredFrom *time.Time `json:"measured_from"`
	MeasuredS    float64    `json:"measured_s"` // how long the agent measured since then
	ContentionCS float64    `json:"contention_core_seconds"`
	// Earlier is what is known of the time before MeasuredFrom; nil: nothing.
	Earlier *EarlierUse `json:"earlier,omitempty"`
	// Foreseen is the contention that is expected now; nil: none.
	Foreseen *Contention `json:"foreseen,omitempty"`
	// Advised are moves that headroom wanted, and that nobody made. Moved are those that it
	// made.
	Advised MoveSum `json:"advised"`
	Moved   MoveSum `json:"moved"`
	// Moves are the latest of both, newest first.
	Moves []ReportedMove `json:"moves"`
}

// EarlierUse is the CPU that a host's present VMs used together before its agent measured, wherever they
// ran. It is from means of five minutes, such as imported ones.
type EarlierUse struct {
	From        time.Time `json:"from"`
	PeakAt      time.Time `json:"peak_at"`
	PeakCores   float64   `json:"peak_cores"`
	UsableCores float64   `json:"usable_cores"` // of the host now
	// FullS is for how long they used so much that the host may move VMs away.
	FullS float64 `json:"full_s"`
}

// MoveSum is the sum of some moves.
type MoveSum struct {
	Moves    int `json:"moves"`
	Failed   int `json:"failed"`
	Measured int `json:"measured"` // the number of migrations that the other figures cover
	// PredictedCS is the contention that they were to avoid. AvoidedCS is what they avoided,
	// or would have avoided, by what was measured afterwards. In a ClusterReport, that of advice includes the host's
	// part in the benefit of the plan, which also estimates the demand that a full host hides.
	PredictedCS float64 `json:"predicted_core_seconds"`
	AvoidedCS   float64 `json:"avoided_core_seconds"`
	// ContentionCS is the contention that there was while moves were advised.
	ContentionCS float64 `json:"contention_core_seconds"`
}

// ReportedMove is one move that headroom wanted. Figures that are not known are null.
type ReportedMove struct {
	At          time.Time `json:"at"`
	Result      string    `json:"result" schema:"enum: [advised, moved, failed]"` // "advised", "moved", or "failed"
	DecisionID  string    `json:"decision_id"`
	VM          string    `json:"vm"`
	VMName      string    `json:"vm_name"`
	To          string    `json:"to"`
	PredictedCS *float64  `json:"predicted_core_seconds"`
	AvoidedCS   *float64  `json:"avoided_core_seconds"`
}

const defaultReport = 30 * 24 * time.Hour

var reportParameter = parameter{name: "back_s", description: "seconds of history to report",
	schema: "type: number, minimum: 0, maximum: 34560000, default: 2592000"}

var reportRoutes = []route{{
	pattern: "GET /report", access: forPeers,
	id: "report", summary: "What headroom moved from this host, or would have moved, and the CPU wait that this saved",
	parameters: []parameter{reportParameter},
	failures:   []int{400},
	handler:    answerParsed(useStatus, parseBack(defaultReport), withContext(StatusService.Report)),
}, {
	pattern: "GET /cluster/report", access: forReaders,
	id: "clusterReport", summary: "The reports of all hosts, and their assessment; takes at most 8 seconds",
	parameters: []parameter{reportParameter},
	failures:   []int{400},
	handler: answerParsed(useStatus, parseBack(defaultReport), func(s StatusService, r *http.Request, back time.Duration) (ClusterReport, error) {
		return s.ClusterReport(r.Context(), back), nil
	}),
}}

// ReportTarget is the request for a host's Report, for ReadHost.
func ReportTarget(back time.Duration) string { return "/report?" + backValues(back).Encode() }

// ClusterReport returns what headroom moved on every host for the time back, or would have
// moved, and what came of it.
func (c *Client) ClusterReport(ctx context.Context, back time.Duration) (ClusterReport, error) {
	return getPlanned[ClusterReport](ctx, c, "/cluster/report", backValues(back))
}
