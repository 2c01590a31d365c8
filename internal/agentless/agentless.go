// Package agentless has the request and the result of an assessment: the capacity check and the report for a cluster
// without agents, from its manager's API. The commands and package agent share these types. They are no released API,
// but their JSON is.
package agentless

import (
	"crypto/x509"
	"net/http"
	"time"

	"headroom/agent/api"
)

// Access says how to reach a manager.
type Access struct {
	URL, Token string
	// The server's certificate must have the SHA-256 Fingerprint, or without one be issued by Roots; nil: the system's.
	Fingerprint []byte
	Roots       *x509.CertPool
	// Transport replaces the network in tests.
	Transport http.RoundTripper
}

// Request asks for an assessment.
type Request struct {
	Access
	// Scenario must be normalized.
	Scenario api.Scenario
	// ReportPeriod is how far the report looks back; 0: there is no report.
	ReportPeriod time.Duration
	// WantsSource asks for Result.Source. It needs a report.
	WantsSource bool
	// Place asks only where new VMs should start; nil: the capacity is checked. It must reserve nothing.
	Place *api.PlaceRequest
	// NoteProgress is called concurrently with the present activity.
	NoteProgress func(activity string)
}

// Result has the answers that agents would give, and what an assessment adds to them.
type Result struct {
	Capacity api.Capacity
	Report   api.ClusterReport
	Findings Findings
	// Placements is the whole answer to Request.Place.
	Placements api.Placements
	// Source answers further questions from what was read, and sends no request to the cluster.
	Source api.Source
}

// Findings are particular to an assessment.
type Findings struct {
	// Platform names the manager and its version.
	Platform string `json:"platform"`
	// VMs and Containers count the running guests of the hosts that were read.
	VMs        int             `json:"vms"`
	Containers int             `json:"containers"`
	Immobile   []ImmobileGuest `json:"cannot_migrate"`
	Unknowns   []Unknown       `json:"unknowns"`
	// PressureLimits says what the incidents of a report rest on. It is empty without pressure figures; incidents are then unknown.
	PressureLimits string `json:"pressure_limits,omitempty"`
	// Hosts includes those that could not be read.
	Hosts []string `json:"hosts"`
	// FullStorages are nearly full, and hold no disks of guests. The capacity has the others.
	FullStorages []FullStorage `json:"full_storages,omitempty"`
}

// HasPressure reports whether incidents are known.
func (f *Findings) HasPressure() bool { return f.PressureLimits != "" }

// FullStorage has no Host if it is shared.
type FullStorage struct {
	Name      string  `json:"name"`
	Host      string  `json:"host,omitempty"`
	UsedShare float64 `json:"used_share"`
}

// ImmobileGuest is a running guest that cannot migrate as it is configured.
type ImmobileGuest struct {
	Name        string `json:"name"`
	Host        string `json:"host"`
	IsContainer bool   `json:"is_container,omitempty"`
	Reason      string `json:"reason"`
}

// Unknown is a fact of this cluster that the API has not shown.
type Unknown struct {
	Subject Subject `json:"subject"`
	// Text has whole sentences, with the assumption that was made or the remedy.
	Text string `json:"text"`
	// AffectsFailover means that agents may come to another N+1 verdict.
	AffectsFailover bool `json:"affects_n_plus_1,omitempty"`
}

// Subject is what an Unknown is about.
type Subject string

// The values of Subject.
const (
	SubjectGuests    Subject = "guests"
	SubjectStorage   Subject = "storage"
	SubjectNetworks  Subject = "networks"
	SubjectHostFiles Subject = "host_files"
	SubjectHugePages Subject = "huge_pages"
	SubjectCPUModels Subject = "cpu_models"
	SubjectOwnMemory Subject = "own_memory"
	SubjectQuorum    Subject = "quorum"
	SubjectHistory   Subject = "history"
	SubjectGrowth    Subject = "growth"
	SubjectSizes     Subject = "sizes"
	SubjectPressure  Subject = "pressure"
)

// FindUnknown returns the text about a subject, or "".
func (f *Findings) FindUnknown(subject Subject) string {
	for _, u := range f.Unknowns {
		if u.Subject == subject {
			return u.Text
		}
	}
	return ""
}
