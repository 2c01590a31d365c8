package api

import (
	"context"
	"net/http"
)

// Cordon says whether a host is closed to VMs without being drained.
type Cordon struct {
	Cordoned bool   `json:"cordoned"`
	Reason   string `json:"reason,omitempty"`
}

// CordonRequest closes a host to VMs.
type CordonRequest struct {
	Reason string `json:"reason"`
}

// cordonSource is a Source whose host can be cordoned.
type cordonSource interface {
	SetCordon(isOn bool, reason string) (Cordon, error)
}

func addCordonRoutes(mux *http.ServeMux, s cordonSource) {
	handle(mux, "PUT /cordon", func(r *http.Request) (any, error) {
		request, err := decodeBody[CordonRequest](r)
		if err != nil {
			return nil, err
		}
		return s.SetCordon(true, request.Reason)
	})
	handle(mux, "DELETE /cordon", func(*http.Request) (any, error) { return s.SetCordon(false, "") })
}

// SetCordon closes the host to VMs without emptying it, or opens it.
func (c *Client) SetCordon(ctx context.Context, isOn bool, reason string) (Cordon, error) {
	if !isOn {
		return sendOrder[Cordon](ctx, c, http.MethodDelete, "/cordon", nil)
	}
	return sendOrder[Cordon](ctx, c, http.MethodPut, "/cordon", CordonRequest{Reason: reason})
}
