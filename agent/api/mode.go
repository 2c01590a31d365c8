package api

import (
	"context"
	"net/http"
)

// ModeReset in a ModeRequest returns a host to the mode of its configuration file.
const ModeReset = "reset"

// Mode is what a host does when a VM should migrate: advise, approve or auto.
type Mode struct {
	Mode string `json:"mode"`
	// Configured is agent.mode, and IsLocked is agent.lock_mode.
	Configured string `json:"configured"`
	IsLocked   bool   `json:"locked"`
}

// ModeRequest sets the mode of a host.
type ModeRequest struct {
	Mode string `json:"mode"`
}

// modeSource is a Source whose mode can be set.
type modeSource interface {
	Mode() Mode
	SetMode(mode string) (Mode, error)
}

func addModeRoutes(mux *http.ServeMux, s modeSource) {
	handle(mux, "GET /mode", func(*http.Request) (any, error) { return s.Mode(), nil })
	handle(mux, "PUT /mode", func(r *http.Request) (any, error) {
		request, err := decodeBody[ModeRequest](r)
		if err != nil {
			return nil, err
		}
		return s.SetMode(request.Mode)
	})
}

// Mode returns the mode of the host.
func (c *Client) Mode(ctx context.Context) (Mode, error) { return get[Mode](ctx, c, "/mode", nil) }

// SetMode overrides agent.mode on the host, until ModeReset or until that setting changes.
func (c *Client) SetMode(ctx context.Context, mode string) (Mode, error) {
	return sendOrder[Mode](ctx, c, http.MethodPut, "/mode", ModeRequest{Mode: mode})
}
