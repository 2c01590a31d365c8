package api

import (
	"context"
	"net/http"
	"time"
)

// Acceptance lets one guest migrate to a host despite one finding, such as a raw QEMU argument.
type Acceptance struct {
	Host  string `json:"host"`
	Guest string `json:"guest"` // its name when the finding was accepted
	// GuestID is the UUID to which the acceptance is bound. It is absent if release 0.8.0 has stored the acceptance, or if
	// no host reported the guest. In the second case the guest must have the name in Guest.
	GuestID string `json:"guest_id,omitempty"`
	// Finding is an ID that covers the guest's identity and the finding's content. A change of either gives another ID.
	Finding string `json:"finding"`
	// Description is absent if the host has not checked the guest yet.
	Description string    `json:"description,omitempty"`
	Reason      string    `json:"reason,omitempty"`
	At          time.Time `json:"at"`
	// IsForAllGuests is true if it covers the same unknown setting, or the same build of QEMU, in every guest.
	IsForAllGuests bool `json:"all_guests,omitempty"`
	// NotTerraform is true if the operator has stated that Terraform does not manage the guest, despite its signs.
	NotTerraform bool `json:"not_terraform,omitempty"`
}

// AcceptRequest names a guest and a finding as a refusal has printed them.
type AcceptRequest struct {
	Guest   string `json:"guest"`
	Finding string `json:"finding"`
	Reason  string `json:"reason,omitempty"`
	// NotTerraform states that Terraform does not manage the guest. The finding is then that of its hold, and may be empty.
	NotTerraform bool `json:"not_terraform,omitempty"`
}

// TerraformAcceptRequest concerns all guests that are held for Terraform.
type TerraformAcceptRequest struct {
	Reason string `json:"reason,omitempty"`
	// Remove ends the acceptances of all those guests.
	Remove bool `json:"remove,omitempty"`
}

// TerraformAcceptances are those that one host has stored or removed for a TerraformAcceptRequest.
type TerraformAcceptances struct {
	Acceptances []Acceptance `json:"acceptances"`
	// Silent are the hosts whose guests may be missing.
	Silent []SilentHost `json:"silent"`
}

// UnmarkedRequest is the operator's statement that guests without a sign of Terraform may migrate.
// A new cluster of libvirt or Incus only advises until it has that statement.
type UnmarkedRequest struct {
	Reason string `json:"reason,omitempty"` // for the audit log
	// Remove takes the statement back.
	Remove bool `json:"remove,omitempty"`
}

// UnmarkedGuests says whether a host has the statement of an UnmarkedRequest.
type UnmarkedGuests struct {
	MayMigrate bool `json:"may_migrate"`
}

var acceptanceRoutes = []route{{
	pattern: "GET /findings", access: forReaders,
	id: "findings", summary: "The findings of all guests of the cluster, with their state on each host",
	failures: []int{409},
	handler:  answerCall(useAcceptances, AcceptanceService.ListFindings),
}, {
	pattern: "GET /acceptances", access: forReaders,
	id: "acceptances", summary: "The findings of guests that are accepted on this host",
	handler: answerItems(useAcceptances, AcceptanceService.ListAcceptances),
}, {
	pattern: "POST /acceptances", access: forOperators, audit: "accept",
	id: "acceptFinding", summary: "Let one guest migrate to this host despite one finding",
	failures: []int{400, 409},
	handler: answerBody(useAcceptances, func(s AcceptanceService, r *http.Request, req AcceptRequest) (Acceptance, error) {
		return s.AcceptFinding(context.WithoutCancel(r.Context()), req)
	}),
}, {
	pattern: "POST /acceptances/delete", access: forOperators, audit: "remove-acceptance",
	id: "removeAcceptance", summary: "Remove the acceptance of a finding from this host",
	failures: []int{400, 404, 409},
	handler: answerBody(useAcceptances, func(s AcceptanceService, r *http.Request, req AcceptRequest) (Acceptance, error) {
		return s.RemoveAcceptance(context.WithoutCancel(r.Context()), req)
	}),
}, {
	pattern: "POST /acceptances/terraform", access: forOperators, audit: "accept-terraform",
	id: "acceptTerraform", summary: "Let all guests that are now held for Terraform leave this host",
	failures: []int{400, 409},
	handler:  answerBody(useAcceptances, withContext(AcceptanceService.AcceptTerraform)),
}, {
	pattern: "POST /acceptances/unmarked", access: forOperators, audit: "accept-unmarked",
	id: "acceptUnmarked", summary: "State that guests without a sign of Terraform may leave this host",
	failures: []int{400, 409},
	handler:  answerBody(useAcceptances, withContext(AcceptanceService.AcceptUnmarked)),
}}

// Acceptances lists the findings that are accepted on one host.
func (c *Client) Acceptances(ctx context.Context) ([]Acceptance, error) {
	return getList[Acceptance](ctx, c, "/acceptances")
}

// AcceptFinding accepts a guest's finding on one host. Hosts do not pass that on.
func (c *Client) AcceptFinding(ctx context.Context, req AcceptRequest) (Acceptance, error) {
	return sendCommand[Acceptance](ctx, c, http.MethodPost, "/acceptances", req)
}

// RemoveAcceptance removes an acceptance from one host.
func (c *Client) RemoveAcceptance(ctx context.Context, req AcceptRequest) (Acceptance, error) {
	return sendCommand[Acceptance](ctx, c, http.MethodPost, "/acceptances/delete", req)
}

// AcceptTerraform accepts on one host all guests of the cluster that are held for Terraform. Later guests are not covered.
func (c *Client) AcceptTerraform(ctx context.Context, req TerraformAcceptRequest) (TerraformAcceptances, error) {
	return sendCommand[TerraformAcceptances](ctx, c, http.MethodPost, "/acceptances/terraform", req)
}

// AcceptUnmarked gives one host the statement on unmarked guests. Only hosts that join later inherit it.
func (c *Client) AcceptUnmarked(ctx context.Context, req UnmarkedRequest) (UnmarkedGuests, error) {
	return sendCommand[UnmarkedGuests](ctx, c, http.MethodPost, "/acceptances/unmarked", req)
}
