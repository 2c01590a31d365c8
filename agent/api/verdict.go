package api

import (
	"slices"
	"time"
)

// Verdict answers one question about the cluster. OK needs current evidence: what could not be seen makes it unknown.
type Verdict struct {
	State VerdictState `json:"state" schema:"enum: [ok, not_ok, unknown]"`
	// Causes has what is wrong, the most urgent first, and then what is unknown. It is empty exactly if the state is ok.
	Causes []VerdictCause `json:"causes,omitempty"`
}

// VerdictState is empty if there is no verdict.
type VerdictState string

// A verdict that is not OK may have unknown causes too.
const (
	VerdictOK      VerdictState = "ok"
	VerdictNotOK   VerdictState = "not_ok"
	VerdictUnknown VerdictState = "unknown"
)

// VerdictCause is one reason why a verdict is not plainly OK.
type VerdictCause struct {
	// Code is that of a health problem, or one of those in the troubleshooting guide's table of verdicts. A later release may add more.
	Code CauseCode `json:"code"`
	// IsUnknown is true if it hides the answer, and false if it is the answer.
	IsUnknown bool   `json:"unknown,omitempty"`
	Host      string `json:"host,omitempty"`
	// Subject names the guest, the resource or the storage.
	Subject string `json:"subject,omitempty"`
	// At is when it began, or is expected.
	At time.Time `json:"at,omitzero"`
	// Text has whole sentences.
	Text string `json:"text"`
}

// CauseCode is the stable name of a kind of VerdictCause.
type CauseCode string

// The codes of causes that are no health problems.
const (
	CauseNotChecked         CauseCode = "not_checked"
	CauseHostMissing        CauseCode = "host_missing"
	CauseHistoryMissing     CauseCode = "history_missing"
	CauseEarlierRelease     CauseCode = "earlier_release"
	CauseTimedOut           CauseCode = "timed_out"
	CauseAssumption         CauseCode = "assumption"
	CauseContentionForecast CauseCode = "contention_forecast"
	CauseIncident           CauseCode = "incident"
	CauseGuestsSlowed       CauseCode = "guests_slowed"
	CauseGuestMemoryGrows   CauseCode = "guest_memory_grows"
	CauseRuleUnknownToHA    CauseCode = "rule_unknown_to_ha"
	CauseCPUModel           CauseCode = "cpu_model"
	CauseGuestsImmobile     CauseCode = "guests_immobile"
	CauseMigrationsFailed   CauseCode = "migrations_failed"
	CauseEarlierPeak        CauseCode = "earlier_peak"
)

// The codes of health problems that a verdict also finds by itself.
const (
	CauseContention        CauseCode = "contention"
	CauseFailoverLost      CauseCode = "n_plus_1_lost"
	CauseVMTiedToHost      CauseCode = "vm_tied_to_host"
	CauseGuestsUnmeasured  CauseCode = "guests_unmeasured"
	CausePlanningSuspended CauseCode = "planning_suspended"
	CauseRunwayShort       CauseCode = "runway_short"
	CauseRunwayUnknown     CauseCode = "runway_unknown"
	CauseStorageSlow       CauseCode = "shared_storage_slow"
	CauseStorageSpaceLow   CauseCode = "storage_space_low"
	CauseStorageUnmeasured CauseCode = "storage_unmeasured"
)

// NewVerdict returns the verdict that follows from all its causes.
func NewVerdict(causes ...VerdictCause) Verdict {
	all := Verdict{Causes: causes}
	faults, unknowns := all.ListFaults(), all.ListUnknowns()

	switch {
	case len(faults) > 0:
		return Verdict{State: VerdictNotOK, Causes: append(faults, unknowns...)}
	case len(unknowns) > 0:
		return Verdict{State: VerdictUnknown, Causes: unknowns}
	}
	return Verdict{State: VerdictOK}
}

// IsOK is false for a missing verdict.
func (v Verdict) IsOK() bool { return v.State == VerdictOK }

// ListFaults returns the causes that are known to be wrong.
func (v Verdict) ListFaults() []VerdictCause {
	return slices.DeleteFunc(slices.Clone(v.Causes), func(c VerdictCause) bool { return c.IsUnknown })
}

// ListUnknowns returns the causes that hide a part of the answer.
func (v Verdict) ListUnknowns() []VerdictCause {
	return slices.DeleteFunc(slices.Clone(v.Causes), func(c VerdictCause) bool { return !c.IsUnknown })
}

// AsCause returns the problem as a fault.
func (p HealthProblem) AsCause() VerdictCause {
	return VerdictCause{Code: CauseCode(p.Code), Host: p.Host, Subject: p.Subject, At: p.Since, Text: p.Summary() + "."}
}

// blindingCodes are the problems during which the measured load may be outdated, or may not be what the guests need.
var blindingCodes = []CauseCode{CauseGuestsUnmeasured, CausePlanningSuspended, CauseStorageUnmeasured,
	"host_degraded", "host_late", "privilege_lost", "sampler_limit", "storage_hung", "vm_hung"}

// ListBlindSpots returns what a health check knows against any verdict on capacity. health may be missing.
func ListBlindSpots(problems []HealthProblem, health Verdict) []VerdictCause {
	var causes []VerdictCause
	for _, p := range problems {
		if p.ClearSince.IsZero() {
			causes = append(causes, p.AsCause())
		}
	}
	causes = append(causes, health.ListUnknowns()...)

	causes = slices.DeleteFunc(causes, func(c VerdictCause) bool { return !slices.Contains(blindingCodes, c.Code) })
	for i := range causes {
		causes[i].IsUnknown = true
	}
	return causes
}

// Summary says in one sentence whether the cluster can lose a host, and a zone.
func (c Capacity) Summary() string {
	verdict := c.Verdict
	if verdict.State == "" {
		verdict = c.JudgeFailover()
	}
	if len(verdict.Causes) == 0 && c.FailsAtUsualPeak() {
		return "N+1 at risk: the cluster can tolerate the failure of any single host at last week's load, but not at the usual peak."
	}
	if len(verdict.Causes) == 0 {
		return "N+1 OK: the cluster can tolerate the failure of any single host."
	}

	first := verdict.Causes[0]
	if !first.IsUnknown || first.Subject == "" && hidesFailover(first.Code) {
		return first.Text
	}
	return "N+1 unknown: the guests fit after the failure of any single host, but by incomplete data."
}

// hidesFailover reports whether a code of findFailoverFault leaves it open if the guests fit.
func hidesFailover(code CauseCode) bool {
	return code == CauseHostMissing || code == CauseTimedOut || code == CauseNotChecked
}

// JudgeFailover computes Capacity.Verdict from the other fields.
func (c Capacity) JudgeFailover() Verdict {
	causes := c.listRecoveryCauses()
	code, text := c.findFailoverFault()
	fault := VerdictCause{Code: code, Text: text, IsUnknown: hidesFailover(code)}
	switch code {
	case "":
	case CauseVMTiedToHost: // its text says that N+1 holds for all others
		if len(Verdict{Causes: causes}.ListFaults()) > 0 {
			fault.Text = c.describeTiedVMs()
		}
		causes = append(causes, fault)
	default:
		causes = slices.Insert(causes, 0, fault)
	}

	causes = append(causes, ListBlindSpots(c.Problems, c.Health)...)
	if c.OtherGuests > 0 {
		causes = append(causes, VerdictCause{Code: CauseGuestsUnmeasured, IsUnknown: true, Text: c.describeOtherGuests()})
	}
	return NewVerdict(causes...)
}
