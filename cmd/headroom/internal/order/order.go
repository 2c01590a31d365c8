// Package order has the orders that an operator can give on the web page and in `headroom top`: the question
// that comes first, and the call of the agent. All go to the agent of this host. Begin at ByName.
//
// Of the agent it must import only agent/api.
package order

import (
	"context"
	"fmt"

	"headroom/agent/api"
	"headroom/cmd/headroom/internal/words"
)

// Name tells orders apart. It is part of the addresses of the web page.
type Name string

// The names of the orders.
const (
	Drain   Name = "drain"
	Undrain Name = "undrain"
	Pause   Name = "pause"
	Resume  Name = "resume"
	Migrate Name = "migrate"
	Approve Name = "approve"
	Reject  Name = "reject"
)

// Arguments are what an operator has chosen for an order. Each may be empty.
type Arguments struct {
	What   string // a VM or a decision
	To     string // a host; empty: the agent chooses
	Reason string
}

// Order is something that an operator can tell the agent to do.
type Order struct {
	Question func(host string, a Arguments) string
	// About says what happens then, and Yes is the answer that gives the order.
	About, Yes string
	// TakesReason and TakesHost say that the operator may fill in Arguments.Reason and Arguments.To.
	TakesReason, TakesHost bool
	// IsRisky says that the answer is shown as a warning.
	IsRisky bool
	// Give gives the order. Its text says what came of it, and counts only if the error is nil.
	Give func(ctx context.Context, c *api.Client, a Arguments) (string, error)
}

// ByName has all orders. Nothing changes it.
var ByName = map[Name]Order{
	Drain: {
		Question: func(host string, _ Arguments) string { return "Move all VMs away from " + host + "?" },
		About:    "They leave one after another, and the host accepts no others until you take the order back.",
		Yes:      "Empty the host", TakesReason: true, IsRisky: true,
		Give: func(ctx context.Context, c *api.Client, a Arguments) (string, error) {
			d, err := c.SetDrain(ctx, true, a.Reason)
			return "The host is being emptied: " + words.Count(d.VMs, "VM") + " to go.", err
		},
	},
	Undrain: {
		Question: func(host string, _ Arguments) string { return "Let " + host + " take VMs again?" },
		About:    "The VMs that left do not come back by themselves.",
		Yes:      "Take VMs again",
		Give: func(ctx context.Context, c *api.Client, _ Arguments) (string, error) {
			_, err := c.SetDrain(ctx, false, "")
			return "The host takes VMs again.", err
		},
	},
	Pause: {
		Question: func(string, Arguments) string { return "Pause migrations in the whole cluster?" },
		About:    "No host begins a migration until you resume. Those that run now finish. Hosts can run short of CPU meanwhile.",
		Yes:      "Pause migrations", TakesReason: true, IsRisky: true,
		Give: func(ctx context.Context, c *api.Client, a Arguments) (string, error) {
			_, err := c.SetPause(ctx, true, a.Reason, 0)
			return "Migrations are paused in the whole cluster.", err
		},
	},
	Resume: {
		Question: func(string, Arguments) string { return "Let the hosts migrate VMs again?" },
		About:    "All hosts learn it within seconds.",
		Yes:      "Resume migrations",
		Give: func(ctx context.Context, c *api.Client, _ Arguments) (string, error) {
			_, err := c.SetPause(ctx, false, "", 0)
			return "Migrations are allowed again.", err
		},
	},
	Migrate: {
		Question: func(host string, a Arguments) string {
			if a.To != "" {
				return fmt.Sprintf("Move %s from %s to %s now?", a.What, host, a.To)
			}
			return fmt.Sprintf("Move %s away from %s now?", a.What, host)
		},
		About: "It goes on running, except for a moment at the end. The other host must have room for it.",
		Yes:   "Move it now", TakesHost: true,
		Give: func(ctx context.Context, c *api.Client, a Arguments) (string, error) {
			reply, err := c.Migrate(ctx, a.What, a.To)
			return fmt.Sprintf("%s moves to %s.", a.What, reply.To), err
		},
	},
	Approve: {
		Question: func(string, Arguments) string { return "Approve this move?" },
		About:    "The agent checks once more that it is worth it and that a host has room. Then the VM moves.",
		Yes:      "Approve",
		Give:     answerDecision(true, "%s moves within seconds, if that is still worth it."),
	},
	Reject: {
		Question: func(string, Arguments) string { return "Reject this move?" },
		About:    "The VM stays where it is for a while, even if the host runs short of CPU.",
		Yes:      "Reject", IsRisky: true,
		Give: answerDecision(false, "%s stays where it is."),
	},
}

func answerDecision(approve bool, text string) func(context.Context, *api.Client, Arguments) (string, error) {
	return func(ctx context.Context, c *api.Client, a Arguments) (string, error) {
		reply, err := c.Answer(ctx, a.What, approve)
		return fmt.Sprintf(text, reply.VMName), err
	}
}

// ListDestinations returns the hosts that an operator can choose for Arguments.To.
func ListDestinations(c *api.Cluster) (names []string) {
	for _, h := range c.Hosts {
		if !h.Self && h.Status == "alive" {
			names = append(names, h.Name)
		}
	}
	return names
}
