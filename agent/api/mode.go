package api

import (
	"context"
	"net/http"
)

// ModeReset in a ModeRequest returns a host to the mode of its configuration file.
const ModeReset = "reset"

// Mode is what a host does when a VM should migrate: advise, approve or auto.
type Mode struct {
	Mode string `json:"mode"` // the mode in effect
	// Configured is agent.mode, and IsLocked is agent.lock_mode.
	Configured string `json:"configured"`
	IsLocked   bool   `json:"locked"` // agent.lock_mode
	// Lowered is absent while the mode in effect is the one that was set.
	Lowered *LoweredMode `json:"lowered,omitempty"`
	// Note says what the host leaves to its platform's own balancer in every mode.
	Note string `json:"note,omitempty"`
	// Terraform is only in the response to a request that sets mode auto.
	Terraform *TerraformNotice `json:"terraform,omitempty"`
}

// TerraformNotice names the guests that stay on their host, because Terraform can recreate a migrated guest.
// Only that of a drain includes shut-off guests.
type TerraformNotice struct {
	Guests []string `json:"guests,omitempty"` // the first few of those guests
	Count  int      `json:"count"`            // of all those guests
	// AreHeld is always true.
	AreHeld bool `json:"held,omitempty"`
}

// LoweredMode says why a host only advises, although a higher mode was set.
type LoweredMode struct {
	// Set is the mode that returns once the cause has ended.
	Set   string `json:"set"`
	Cause string `json:"cause"`
}

// ModeRequest sets the mode of a host.
type ModeRequest struct {
	Mode string `json:"mode" schema:"enum: [advise, approve, auto, reset]"`
}

var modeRoutes = []route{{
	pattern: "GET /mode", access: forReaders,
	id: "getMode", summary: "The mode of this host",
	handler: answerValue(useCommands, CommandService.Mode),
}, {
	pattern: "PUT /mode", access: forOperators, audit: "mode",
	id: "setMode", summary: "Override agent.mode until it is reset, or that setting changes",
	failures: []int{400, 409},
	handler: answerBody(useCommands, func(s CommandService, _ *http.Request, req ModeRequest) (Mode, error) {
		return s.SetMode(req.Mode)
	}),
}}

// Mode returns the mode of the host.
func (c *Client) Mode(ctx context.Context) (Mode, error) { return get[Mode](ctx, c, "/mode", nil) }

// SetMode overrides agent.mode on the host, until ModeReset or until that setting changes.
func (c *Client) SetMode(ctx context.Context, mode string) (Mode, error) {
	return sendCommand[Mode](ctx, c, http.MethodPut, "/mode", ModeRequest{Mode: mode})
}
