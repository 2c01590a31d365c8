package api

import (
	"context"
	"net/http"
)

// NumberedGuest is a guest with the number that its platform gives it.
type NumberedGuest struct {
	VMID string `json:"vmid"`
	// ID is its UUID. It is absent unless the guest runs on a host that answers.
	ID string `json:"id,omitempty"`
	// Name is absent if that is not known.
	Name string `json:"name,omitempty"`
	// Alias is a name such as "db-101" that only this guest has in rules. It is absent unless the guest has a namesake.
	Alias string `json:"alias,omitempty"`
	Host  string `json:"host"`
}

var vmidRoutes = []route{{
	pattern: "GET /cluster/vmids",
	access:  forReaders,
	id:      "vmids",
	summary: "The guests of all hosts with their vmids; empty on a platform that has none",
	handler: answerRequest(useGuests, func(s GuestService, r *http.Request) (List[NumberedGuest], error) {
		return List[NumberedGuest]{Items: s.ListVMIDs(r.Context())}, nil
	}),
}}

// ListVMIDs returns the guests of all hosts, or none if the platform does not number them.
func (c *Client) ListVMIDs(ctx context.Context) ([]NumberedGuest, error) {
	return getList[NumberedGuest](ctx, c, "/cluster/vmids")
}
