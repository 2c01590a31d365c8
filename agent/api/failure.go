package api

import (
	"context"
	"fmt"
	"time"

	"headroom/internal/guestcmd"
)

// PurposeRecovery marks the restart of a guest after the failure of its host. Only the destination lists it.
const PurposeRecovery Purpose = "recovery"

// Fate says who would start a guest after the failure of its host. A later release may add values.
type Fate string

// The values of Fate.
const (
	FateHA       Fate = "ha"
	FateOperator Fate = "operator"
	FateStranded Fate = "stranded"
)

// GuestState is what is known of a guest whose host is unreachable.
type GuestState string

// A guest is down only after HA has fenced its host, or an operator has stated that the host is powered off.
const (
	GuestDown      GuestState = "down"
	GuestUnknown   GuestState = "unknown"
	GuestRecovered GuestState = "recovered"
)

// GuestFate is what becomes of a running guest when its host fails.
type GuestFate struct {
	// VM is empty if only the platform knows the guest.
	VM   string `json:"vm,omitempty"`
	Name string `json:"name"`
	// Reference is how a manager names it, such as by its vmid.
	Reference string `json:"reference,omitempty"`
	// State is absent before a failure.
	State GuestState `json:"state,omitempty"` // down, unknown or recovered
	// Fate is absent for a recovered guest, and in answers that do not ask all hosts for their capacity.
	Fate Fate `json:"fate,omitempty"` // ha, operator or stranded
	// Host is where it would start, or where a recovered guest runs. If it is absent, Reason says why.
	Host   string `json:"host,omitempty"`
	Reason string `json:"reason,omitempty"`
	// DataLossS is at most how much of its latest data a start from a replica loses. Before a failure, it is the
	// time from the last replication to the next.
	DataLossS *float64 `json:"data_loss_s,omitempty"`
	// IsHeldForTerraform is true if Terraform may recreate the guest on finding it on another host.
	IsHeldForTerraform bool `json:"held_for_terraform,omitempty"`
}

// FailureCause is what is known of an unreachable host. A later release may add values.
type FailureCause string

// The last two prove that the host's guests have stopped.
const (
	FailureUnknown    FailureCause = "unknown"
	FailureAgentOnly  FailureCause = "agent_only"
	FailureOffline    FailureCause = "offline"
	FailureFenced     FailureCause = "fenced"
	FailurePoweredOff FailureCause = "powered_off"
)

// IsOfHost reports whether more than the agent is known to have failed.
func (c FailureCause) IsOfHost() bool { return c == FailureOffline || c.IsProven() }

// IsProven reports whether the host is known to run no guest.
func (c FailureCause) IsProven() bool { return c == FailureFenced || c == FailurePoweredOff }

// HostFailure is an unreachable host, and what has become of its guests.
type HostFailure struct {
	Host  string       `json:"host"`
	Cause FailureCause `json:"cause"` // unknown, agent_only, offline, fenced or powered_off
	// Text says the cause as a clause that follows the host's name.
	Text  string    `json:"text"`
	Since time.Time `json:"since"`
	// Until is absent while the failure lasts.
	Until time.Time `json:"until,omitzero"`
	// Guests are those that it ran. The list is empty if only its agent has stopped.
	Guests []GuestFate `json:"guests"`
	// AreGuestsUnknown is true if neither the host nor its platform has said which guests it has.
	AreGuestsUnknown bool `json:"guests_unknown,omitempty"`
}

// Summarize returns the cause and the guests by their states, those that are down first, in at most so many bytes.
func (f *HostFailure) Summarize(maxBytes int) string {
	const rest = "; `headroom health` lists %d more"

	text, left := f.Text, len(f.Guests)
	if f.AreGuestsUnknown {
		return text + "; it is not known which guests it has"
	}

	for _, state := range []GuestState{GuestDown, GuestUnknown, GuestRecovered} {
		separator := "; " + string(state) + ": "

		for _, g := range f.Guests {
			if g.State != state {
				continue
			}

			entry := separator + g.Name
			if state == GuestRecovered {
				entry += " on " + g.Host
			}

			if len(text)+len(entry)+len(rest)+2 > maxBytes {
				return text + fmt.Sprintf(rest, left)
			}

			text, separator = text+entry, ", "
			left--
		}
	}

	return text
}

// PowerOffStatement is an operator's word that an unreachable host is powered off, and will stay so.
type PowerOffStatement struct {
	Host string `json:"host"`
	// AcceptsDataLoss also asks for the commands of guests that would start from a replica.
	AcceptsDataLoss bool `json:"accept_data_loss,omitempty"`
	// AcceptsTerraform also asks for those of guests that are held for Terraform.
	AcceptsTerraform bool `json:"accept_terraform,omitempty"`
	// Force suspends anti-affinity for a guest that finds no other host.
	Force bool `json:"force,omitempty"`
}

// RestartPlan is the answer to a PowerOffStatement. No agent starts anything.
type RestartPlan struct {
	Failure HostFailure `json:"failure"`
	// Commands are the lines of a script for a root shell on a surviving host. They do nothing after ValidUntil.
	Commands   []string  `json:"commands"`
	ValidUntil time.Time `json:"valid_until,omitzero"`
	// Restarts has the values of that script, for a client that builds and runs it itself.
	Restarts *guestcmd.Restarts `json:"restarts,omitempty"`
	// Notes say why guests that fit somewhere have no command.
	Notes []string `json:"notes,omitempty"`
}

var failureRoutes = []route{
	{
		pattern:  "POST /health/powered-off",
		access:   forOperators,
		audit:    "powered-off",
		id:       "statePoweredOff",
		summary:  "State that an unreachable host is powered off, and learn how to restart its guests",
		failures: []int{400, 404, 409},
		handler:  answerBody(useFailures, withContext(FailureService.StatePoweredOff)),
	},
}

// StatePoweredOff lets the guests of an unreachable host count as down until it returns.
func (c *Client) StatePoweredOff(ctx context.Context, s PowerOffStatement) (RestartPlan, error) {
	return post[RestartPlan](ctx, c, "/health/powered-off", s)
}
