package actions

import (
	"context"
	"fmt"
	"strings"

	"headroom/agent/api"
	"headroom/cmd/headroom/display"
)

// Arguments are what an operator has chosen for an order. Each may be empty.
type Arguments struct {
	Host    string // that gets the order
	What    string // a VM, a decision, a reservation, a sleeper or a mode
	To      string // a host; empty: the agent chooses
	Reason  string
	Hours   string // of a reservation, a maintenance or a silence
	Drain   DrainOptions
	Silence api.Silence
	// SubjectName replaces the subject of Silence in sentences, such as a UUID by a name.
	SubjectName string
	Capacity    Capacity
	Rule        api.Rule
}

// Action is something that an operator can tell the agent to do.
type Action struct {
	Question func(a Arguments) string
	// About says what happens then, and Yes is the answer that gives the order.
	About, Yes string
	// LocalLimit says what the action cannot do without an operator certificate.
	LocalLimit string
	// These say that the operator may fill in Arguments.Reason, To and Capacity.
	TakesReason, TakesHost, TakesCapacity bool
	// TakesExpiry says that Arguments.Hours and Reason are required.
	TakesExpiry bool
	Flags       []Flag
	// IsForCluster says that it does not matter which host gets the order, and IsAnswer that Arguments.What is a decision.
	IsForCluster, IsAnswer bool
	// IsRisky says that the answer is shown as a warning.
	IsRisky bool
	// Give gives the order. Its text says what came of it, in words that stay true. It counts only if the error is nil.
	Give func(ctx context.Context, c *api.Client, a Arguments) (string, error)
}

// ByName has all orders. Nothing changes it.
var ByName = map[display.ActionName]Action{
	display.ActionDrain:     drainAction,
	display.ActionUndrain:   undrainAction,
	display.ActionReturn:    returnAction,
	display.ActionCordon:    cordonAction,
	display.ActionUncordon:  uncordonAction,
	display.ActionSilence:   silenceAction,
	display.ActionUnsilence: unsilenceAction,
	display.ActionPause: {
		Question: func(Arguments) string { return "Pause migrations in the whole cluster?" },
		About: "No host starts a migration by itself until you resume; a manual one still runs. " +
			"Running migrations complete. Hosts can become overloaded in the meantime.",
		Yes: "Pause migrations", IsForCluster: true, TakesReason: true, IsRisky: true,
		Give: func(ctx context.Context, c *api.Client, a Arguments) (string, error) {
			_, err := c.SetPause(ctx, true, a.Reason, 0)
			return "You paused the migrations of the whole cluster.", err
		},
	},
	display.ActionResume: {
		Question: func(Arguments) string { return "Let the hosts migrate VMs again?" },
		About:    "This takes effect on all hosts within seconds.",
		Yes:      "Resume migrations", IsForCluster: true,
		Give: func(ctx context.Context, c *api.Client, _ Arguments) (string, error) {
			_, err := c.SetPause(ctx, false, "", 0)
			return "You resumed the migrations.", err
		},
	},
	display.ActionSetMode: setModeAction,
	display.ActionWake: {
		Question: func(a Arguments) string { return "Wake " + a.What + "?" },
		About:    "It takes VMs again when it has started. If it is not needed, it may go back to sleep after an hour.",
		Yes:      "Wake it", IsForCluster: true,
		Give: func(ctx context.Context, c *api.Client, a Arguments) (string, error) {
			_, err := c.WakeHost(ctx, a.What)
			return "You asked for " + a.What + " to be woken.", err
		},
	},
	display.ActionMigrate: {
		Question: func(a Arguments) string {
			if a.To != "" {
				return fmt.Sprintf("Move %s from %s to %s now?", a.What, a.Host, a.To)
			}
			return fmt.Sprintf("Move %s away from %s now?", a.What, a.Host)
		},
		About: "The VM keeps running, apart from a brief downtime at the end. The destination must have capacity for it.",
		Yes:   "Move it now", TakesHost: true,
		Flags: []Flag{overcommitFlag},
		Give: func(ctx context.Context, c *api.Client, a Arguments) (string, error) {
			reply, err := c.Migrate(ctx, a.What, api.MigrateRequest{To: a.To, Overcommit: a.Drain.Has(overcommitFlag.Name)})
			return fmt.Sprintf("You started the migration of %s to %s.", a.What, reply.To), err
		},
	},
	display.ActionCancelMigration: {
		Question: func(a Arguments) string { return "Cancel the migration of " + a.What + "?" },
		About:    "The VM stays on its source host, and the copy is discarded. A migration that is already switching over still completes.",
		Yes:      "Cancel the migration", IsRisky: true,
		Give: func(ctx context.Context, c *api.Client, a Arguments) (string, error) {
			m, err := c.CancelMigration(ctx, a.What)
			return fmt.Sprintf("You asked to cancel the migration of %s to %s.", m.VMName, m.To), err
		},
	},
	display.ActionApprove: {
		Question: func(Arguments) string { return "Approve this migration?" },
		About:    "The agent checks again that the migration is worthwhile and that a host has capacity, then starts it.",
		Yes:      "Approve", IsAnswer: true,
		Give: answerDecision(true, "You approved the migration of %s, provided that it is still worthwhile."),
	},
	display.ActionReject: {
		Question: func(Arguments) string { return "Reject this migration?" },
		About:    "The VM stays where it is for a while, even if the host runs short of CPU.",
		Yes:      "Reject", IsAnswer: true, IsRisky: true,
		Give: answerDecision(false, "You rejected the migration of %s."),
	},
	display.ActionReserve: {
		Question: func(a Arguments) string {
			if a.What != "" {
				return "Reserve cores for " + a.What + "?"
			}
			return "Reserve capacity on " + a.Host + "?"
		},
		About: "The planner frees the capacity before the reservation starts, as far as the agent's mode allows. " +
			"This replaces a reservation of the same name on the host.",
		Yes: "Reserve", TakesCapacity: true, TakesReason: true,
		Give: reserveCapacity,
	},
	display.ActionRelease: {
		Question: func(a Arguments) string { return "Release " + a.What + " on " + a.Host + "?" },
		About:    "Other VMs can use that capacity immediately.",
		Yes:      "Release", IsRisky: true,
		Give: func(ctx context.Context, c *api.Client, a Arguments) (string, error) {
			r, err := c.Release(ctx, a.What)
			return "You released " + r.Name + " on " + r.Host + ".", err
		},
	},
	display.ActionAddRule: {
		Question: func(a Arguments) string {
			return fmt.Sprintf("Add the rule “%s” to %s?", strings.TrimSpace(a.Rule.String()), a.What)
		},
		About: "It replaces a rule of the same kind about the same VM or host. A VM may migrate to satisfy the rule.",
		Yes:   "Add the rule",
		Give: func(ctx context.Context, c *api.Client, a Arguments) (string, error) {
			return changeRules(ctx, c, a, api.RuleChange{Add: SplitRule(a.Rule)}, "You added the rule to "+a.What+".")
		},
	},
	display.ActionRemoveRule: {
		Question: func(a Arguments) string {
			return fmt.Sprintf("Remove the rule “%s” of %s?", strings.TrimSpace(a.Rule.String()), a.What)
		},
		About: "The VM may then migrate to hosts that the rule excluded.",
		Yes:   "Remove the rule", IsRisky: true,
		Give: func(ctx context.Context, c *api.Client, a Arguments) (string, error) {
			change := api.RuleChange{Remove: []api.Rule{{Kind: a.Rule.Kind, Value: a.Rule.Value}}}
			return changeRules(ctx, c, a, change, "You removed the rule of "+a.What+".")
		},
	},
}

func answerDecision(approve bool, text string) func(context.Context, *api.Client, Arguments) (string, error) {
	return func(ctx context.Context, c *api.Client, a Arguments) (string, error) {
		reply, err := c.Answer(ctx, a.What, approve)
		if reply.To != "" {
			return fmt.Sprintf("You started the migration of %s to %s.", reply.VMName, reply.To), err
		}
		return fmt.Sprintf(text, reply.VMName), err
	}
}

// ListDestinations returns the hosts that take VMs, apart from the host from.
func ListDestinations(c *api.Cluster, from string) (names []string) {
	for _, h := range c.Hosts {
		if h.Name != from && h.ID != from && h.State.TakesVMs() {
			names = append(names, h.Name)
		}
	}
	return names
}

// SplitRule returns a rule for each of the values that r has, separated by commas.
func SplitRule(r api.Rule) (out []api.Rule) {
	for value := range strings.SplitSeq(r.Value, ",") {
		if value = strings.TrimSpace(value); value != "" {
			out = append(out, api.Rule{Kind: r.Kind, Value: value, Level: r.Level})
		}
	}
	if out == nil {
		return []api.Rule{{Kind: r.Kind, Level: r.Level}}
	}
	return out
}
