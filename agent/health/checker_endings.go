package health

import (
	"context"
	"reflect"
	"slices"
	"sync"

	"headroom/agent/api"
	"headroom/agent/records"
	"headroom/planner"
)

// ruleFindings has the result of the latest check of the rules. It is safe for concurrent use.
type ruleFindings struct {
	mu sync.Mutex
	// guests are this host's VMs and their rules at that check.
	guests []api.VMRules
	found  findings
}

// listBrokenRules asks the other hosts only if that is due, or if this host's VMs or their rules have changed.
func (c *Checker) listBrokenRules(ctx context.Context, isDue bool) findings {
	c.rules.mu.Lock()
	defer c.rules.mu.Unlock()

	guests := c.opts.Source.Rules()
	hasChanged := len(c.rules.found) > 0 && !reflect.DeepEqual(guests, c.rules.guests)

	if isDue || hasChanged {
		c.rules.guests, c.rules.found = guests, c.findBrokenRules(ctx)
	}

	return c.rules.found
}

// HasEnded reports whether the subject of one of this host's problems has. Its code must be among endsWithEvent.
// It may be called while FindProblems runs.
func (c *Checker) HasEnded(ctx context.Context, p Problem) bool {
	if !c.opts.State.Published().HasVMs { // nothing is known
		return false
	}

	if p.Code == RuleBroken || p.Code == RuleUnmatched {
		return !slices.ContainsFunc(c.listBrokenRules(ctx, false), func(found Problem) bool {
			return found.Code == p.Code && found.Subject == p.Subject
		})
	}

	return !slices.ContainsFunc(c.opts.Decisions.Latest(), func(r records.Decision) bool {
		if r.Decision.Action != planner.ActionAdvise && r.Decision.Action != planner.ActionApprove {
			return false
		}

		found := c.describeWaiting(&r.Decision)[0]
		isMeant := found.Code == p.Code && renderAll([]Problem{found})[0].Text == p.Text

		return isMeant && r.Answer == "" && c.opts.Source.WhyProposalEnded(&r) == ""
	})
}
