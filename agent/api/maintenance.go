package api

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// DrainPlan says what a drain of this host would do.
type DrainPlan struct {
	// Fits is true if all VMs can leave.
	Fits  bool        `json:"fits"`
	Moves []DrainMove `json:"moves"`
	// TakesS is how long it takes until those that can have left.
	TakesS float64 `json:"takes_s"`
	// Frozen are the reasons why no VM would leave at the moment.
	Frozen []string `json:"frozen"`
	// Now and Best are times of ForS seconds without this host: from now on, and the best within a week.
	ForS   float64      `json:"for_s"`
	Now    DrainWindow  `json:"now"`
	Best   DrainWindow  `json:"best"`
	Silent []SilentHost `json:"silent"`
}

// DrainMove says where a VM would go, or why it would stay.
type DrainMove struct {
	VM     string   `json:"vm"`
	Name   string   `json:"name"`
	To     string   `json:"to,omitempty"`
	CopyS  *float64 `json:"copy_s"`
	Reason string   `json:"reason,omitempty"`
}

// DrainWindow is what to expect on the hosts that get the VMs.
type DrainWindow struct {
	From         time.Time `json:"from"`
	ContentionCS float64   `json:"contention_core_seconds"` // that the VMs add
	PeakShare    float64   `json:"peak_share"`              // of the fullest host
}

// Return says how far the VMs have come back that left in the last drain.
type Return struct {
	Running bool          `json:"running"`
	VMs     []ReturningVM `json:"vms"`
}

// ReturnState says what has become of a VM that was asked back.
type ReturnState string

// The states of a ReturningVM. The last three are final.
const (
	ReturnWaits   ReturnState = "waits"
	ReturnMoves   ReturnState = "moves"
	ReturnDone    ReturnState = "returned"
	ReturnAdvised ReturnState = "advised" // it may come, but its host moves VMs only for an operator
	ReturnStays   ReturnState = "stays"
)

// ReturningVM is a VM that left in the last drain. Host is where it went.
type ReturningVM struct {
	VM     string      `json:"vm"`
	Name   string      `json:"name"`
	Host   string      `json:"host"`
	State  ReturnState `json:"state"`
	Reason string      `json:"reason,omitempty"`
}

func addMaintenanceRoutes(mux *http.ServeMux, s RoomSource) {
	handle(mux, "GET /drain/plan", func(r *http.Request) (any, error) {
		lasts, err := parseSeconds(r, "for_s", time.Hour)
		if err != nil {
			return nil, err
		}
		return s.PlanDrain(r.Context(), lasts, r.URL.Query().Get("with_disks") == "true")
	})
	handle(mux, "GET /drain/return", func(*http.Request) (any, error) { return s.Return(), nil })
	handle(mux, "POST /drain/return", func(*http.Request) (any, error) { return s.BeginReturn() })
}

// PlanDrain says what a drain of the host would do, if the host is away for the time lasts.
func (c *Client) PlanDrain(ctx context.Context, lasts time.Duration, withDisks bool) (DrainPlan, error) {
	return askRoom[DrainPlan](ctx, c, "/drain/plan",
		url.Values{"for_s": {strconv.FormatFloat(lasts.Seconds(), 'f', -1, 64)}, "with_disks": {strconv.FormatBool(withDisks)}})
}

// BeginReturn orders the host to ask for the VMs that left in its last drain.
func (c *Client) BeginReturn(ctx context.Context) (Return, error) {
	return sendOrder[Return](ctx, c, http.MethodPost, "/drain/return", nil)
}

// Return says how far these VMs have come back.
func (c *Client) Return(ctx context.Context) (Return, error) {
	return get[Return](ctx, c, "/drain/return", nil)
}
