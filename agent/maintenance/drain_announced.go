package maintenance

import (
	"strconv"
	"sync"
	"time"

	"headroom/agent/state"
	"headroom/internal/blocker"
	"headroom/planner"
	"headroom/planner/packing"
)

// A drain keeps to what was announced: first to its dry run, and then to its own terms, also after a restart.

// previewTime is for how long a drain keeps to what a dry run has shown.
const previewTime = 15 * time.Minute

// previews has the latest dry run for each set of options. It is safe for concurrent use.
type previews struct {
	mu        sync.Mutex
	byOptions map[previewOptions]preview
}

// previewOptions are the options of a drain that change its plan.
type previewOptions struct {
	permissions blocker.Permissions

	force, hasLimits, forSleep, noReturn bool
}

type preview struct {
	plan *packing.DrainPlan
	at   time.Time
}

func optionsOf(request state.Drain) previewOptions {
	return previewOptions{
		force: request.Force, permissions: request.Permissions,
		hasLimits: request.Limits != planner.CopyLimits{}, forSleep: request.ForSleep, noReturn: request.NoReturn,
	}
}

func (p *previews) addPlan(request state.Drain, plan packing.DrainPlan) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byOptions == nil {
		p.byOptions = map[previewOptions]preview{}
	}
	p.byOptions[optionsOf(request)] = preview{plan: &plan, at: time.Now()}
}

// findPlan returns a recent dry run with the options of a drain; nil: there is none.
func (p *previews) findPlan(request state.Drain) *packing.DrainPlan {
	p.mu.Lock()
	defer p.mu.Unlock()
	if shown := p.byOptions[optionsOf(request)]; time.Since(shown.at) < previewTime {
		return shown.plan
	}
	return nil
}

// KeepToPlan lets the next drain for a sleep follow a plan, as an operator's drain follows its dry run.
func (s *Drainer) KeepToPlan(plan packing.DrainPlan) {
	s.previews.addPlan(state.Drain{ForSleep: true}, plan)
}

// logChangedDestinations tells the operator where the drain departs from what it has announced.
func (s *Drainer) logChangedDestinations(migrations []packing.Move) {
	for _, m := range migrations {
		if m.WhyChanged != "" {
			s.opts.Logger.Info("the drain has changed a destination", "vm", m.Name, "to", m.HostName, "reason", m.WhyChanged)
		}
	}
}

// termsKey identifies a drain by the time at which it began.
func termsKey(request state.Drain) string { return strconv.FormatInt(request.At.UnixNano(), 10) }

// saveTerms stores the terms of the drain under way, in place of any earlier drain's.
func (s *Drainer) saveTerms(request state.Drain, terms packing.DrainTerms) {
	err := s.terms.Commit(func(all map[string]packing.DrainTerms) {
		clear(all)
		all[termsKey(request)] = terms
	})
	if err != nil {
		s.opts.Logger.Warn("after a restart of the agent, the drain may separate VMs that it now keeps together", "err", err)
	}
}

// findSavedTerms returns the terms from before a restart as a plan; nil: there are none.
func (s *Drainer) findSavedTerms(request state.Drain) *packing.DrainPlan {
	if terms, ok := s.terms.Load()[termsKey(request)]; ok {
		return terms.AsEarlierPlan()
	}
	return nil
}
