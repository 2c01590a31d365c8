package api

import "context"

// ClusterFindings says which findings the guests of the cluster have, and which hosts accept them.
type ClusterFindings struct {
	// Findings also has the acceptances that cover no present finding. It is sorted by guest.
	Findings []GuestFinding `json:"findings"`
	// Silent are the hosts whose guests or acceptances may be missing.
	Silent []SilentHost `json:"silent"`
}

// GuestFinding is one finding of one guest.
type GuestFinding struct {
	Guest   string `json:"guest"`
	GuestID string `json:"guest_id,omitempty"` // UUID
	// GuestHost has reported the finding. It is absent if only an acceptance is left.
	GuestHost   string `json:"guest_host,omitempty"`
	Finding     string `json:"finding"`
	Description string `json:"description,omitempty"`
	// Hosts has every host of the cluster. If only an acceptance is left, it has those that store it.
	Hosts []HostFinding `json:"hosts"`
}

// HostFinding is the state of a finding on one host.
type HostFinding struct {
	Host       string       `json:"host"`
	State      FindingState `json:"state" schema:"enum: [open, accepted, lapsed, permitted, unknown]"`
	Acceptance *Acceptance  `json:"acceptance,omitempty"`
	// CoversAnyElement marks an acceptance with an ID of release 0.8.0. Accepting the finding again binds it to its element.
	CoversAnyElement bool `json:"covers_any_element,omitempty"`
	// Lapse says why the acceptance has lapsed.
	Lapse LapseCause `json:"lapse,omitempty" schema:"enum: [changed, no_guest]"`
}

// FindingState says whether a host takes a guest despite a finding.
type FindingState string

// The states of a finding on a host.
const (
	FindingOpen     FindingState = "open" // the host refuses the guest, or holds it for Terraform
	FindingAccepted FindingState = "accepted"
	FindingLapsed   FindingState = "lapsed" // the host stores an acceptance, and no guest has that finding
	// FindingPermitted needs no acceptance there, such as a file in that host's libvirt.shared_paths.
	FindingPermitted FindingState = "permitted"
	// FindingUnknown means that the host has not answered, or that it stores an acceptance for a guest whose host has not.
	FindingUnknown FindingState = "unknown"
)

// LapseCause says why an acceptance covers no finding.
type LapseCause string

// The causes of a lapse.
const (
	LapseChanged LapseCause = "changed"  // the guest does not have that finding
	LapseNoGuest LapseCause = "no_guest" // no host has the guest
)

// Findings returns the findings of all guests, with their state on each host.
func (c *Client) Findings(ctx context.Context) (ClusterFindings, error) {
	return askCapacity[ClusterFindings](ctx, c, "/findings", nil)
}
