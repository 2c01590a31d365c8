package api

import (
	"crypto/x509"
	"net/http"
	"time"
)

// AssessAccess says how to reach a manager.
type AssessAccess struct {
	URL, Token string
	// The server's certificate must have the SHA-256 Fingerprint, or without one be issued by Roots; nil: the system's.
	Fingerprint []byte
	Roots       *x509.CertPool
	// ClusterCA has only the CA that the user gave. Other nodes are asked only if it vouches for their addresses.
	ClusterCA *x509.CertPool
	// CacheDir keeps statistics between runs; empty: none are kept.
	CacheDir string
	// Transport replaces the network in tests.
	Transport http.RoundTripper
}

// AssessRequest asks for an assessment.
type AssessRequest struct {
	AssessAccess
	// Scenario must be normalized.
	Scenario Scenario
	// ReportPeriod is how far the report looks back; 0: there is no report.
	ReportPeriod time.Duration
	// WantsServices asks for AssessResult.Services. It needs a report.
	WantsServices bool
	// Place asks only where new VMs should start; nil: the capacity is checked. It must reserve nothing.
	Place *PlaceRequest
	// NoteProgress is called concurrently with the present activity.
	NoteProgress func(activity string)
}

// AssessResult has the answers that agents would give, and what an assessment adds to them.
type AssessResult struct {
	Capacity Capacity
	Report   ClusterReport
	Findings AssessFindings
	// Placements is the whole answer to Request.Place.
	Placements Placements
	// Services answer further questions from what was read, and send no request to the cluster.
	Services Services
}

// AssessFindings are particular to an assessment.
type AssessFindings struct {
	// Platform names the manager and its version.
	Platform string `json:"platform"`
	// VMs and Containers count the running guests of the hosts that were read.
	VMs        int             `json:"vms"`
	Containers int             `json:"containers"`
	Immobile   []ImmobileGuest `json:"cannot_migrate"`
	Unknowns   []AssessUnknown `json:"unknowns"`
	// PressureLimits says what the incidents of a report rest on. It is empty without pressure figures; incidents are then unknown.
	PressureLimits string `json:"pressure_limits,omitempty"`
	// Hosts includes those that could not be read.
	Hosts []string `json:"hosts"`
	// FullStorages are nearly full, and hold no disks of guests. The capacity has the others.
	FullStorages []FullStorage `json:"full_storages,omitempty"`
}

// HasPressure reports whether incidents are known.
func (f *AssessFindings) HasPressure() bool { return f.PressureLimits != "" }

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

// AssessUnknown is a fact of this cluster that the API has not shown.
type AssessUnknown struct {
	Subject AssessSubject `json:"subject"`
	// Text has whole sentences, with the assumption that was made or the remedy.
	Text string `json:"text"`
	// AffectsFailover means that agents may come to another N+1 verdict.
	AffectsFailover bool `json:"affects_n_plus_1,omitempty"`
	// IsWorstCase means that the assumption cannot make guests fit that do not.
	IsWorstCase bool `json:"-"`
}

// AssessSubject is what an Unknown is about.
type AssessSubject string

// The values of Subject.
const (
	SubjectGuests    AssessSubject = "guests"
	SubjectStorage   AssessSubject = "storage"
	SubjectNetworks  AssessSubject = "networks"
	SubjectHostFiles AssessSubject = "host_files"
	SubjectHugePages AssessSubject = "huge_pages"
	SubjectCPUModels AssessSubject = "cpu_models"
	SubjectOwnMemory AssessSubject = "own_memory"
	SubjectQuorum    AssessSubject = "quorum"
	SubjectHistory   AssessSubject = "history"
	SubjectGrowth    AssessSubject = "growth"
	SubjectSizes     AssessSubject = "sizes"
	SubjectPressure  AssessSubject = "pressure"
)

// FindUnknown returns the text about a subject, or "".
func (f *AssessFindings) FindUnknown(subject AssessSubject) string {
	for _, u := range f.Unknowns {
		if u.Subject == subject {
			return u.Text
		}
	}
	return ""
}
