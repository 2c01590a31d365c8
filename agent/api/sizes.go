package api

import (
	"context"
	"net/http"
	"net/url"
)

// A suggested size is the peak use times SizeMargin, and at least MinSuggestedVCPUs and MinSuggestedMiB.
// It needs MinSizeDays of history.
const (
	SizeMargin        = 1.3
	MinSuggestedVCPUs = 2
	MinSuggestedMiB   = 2048
	MinSizeDays       = 7
)

// SizeFindings are those lists of a report of 30 days that are about the sizes of guests.
type SizeFindings struct {
	Oversized  []OversizedVM `json:"oversized"`
	Undersized []SizedVM     `json:"undersized,omitempty"`
	Idle       []SizedVM     `json:"idle,omitempty"`
	// Growing includes containers.
	Growing []GrowingVM `json:"growing"`
	// Judged has the UUIDs of the running VMs that have enough history for these findings.
	Judged []string `json:"judged,omitzero"`
	// UnjudgedMemory has those of them that may have too much or too little memory.
	UnjudgedMemory []UnjudgedVM `json:"unjudged_memory,omitempty"`
	Missing        []SilentHost `json:"missing"`
}

var sizeRoutes = []route{{
	pattern: "GET /history/sizes", access: forReaders,
	id: "sizeFindings", summary: "The oversized, undersized, idle and growing guests, without the cost of a whole report",
	parameters: []parameter{{name: "vm", description: "the UUID of a guest to which the answer may be limited; can be repeated"}},
	handler: answerRequest(useHistory, func(s HistoryService, r *http.Request) (SizeFindings, error) {
		return s.SizeFindings(r.Context(), r.URL.Query()["vm"]), nil
	}),
}}

// SizeFindings returns the guests whose size needs attention. With some UUIDs, the others may be left out.
func (c *Client) SizeFindings(ctx context.Context, vms []string) (SizeFindings, error) {
	return get[SizeFindings](ctx, c, "/history/sizes", url.Values{"vm": vms})
}
