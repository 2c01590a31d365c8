package advice

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"headroom/agent/api"
	"headroom/agent/capacity"
	"headroom/agent/cluster"
	"headroom/planner"
	"headroom/planner/packing"
)

const (
	// A host keeps its latest maxKnownPlans in memory, for planLifetime after it last computed each.
	maxKnownPlans = 64
	planLifetime  = 24 * time.Hour
	recallTime    = 4 * time.Second
	// Within freshTime, demand changes too little for a second search to find clearly better steps for load balancing.
	freshTime = time.Minute
)

type recallRequest struct {
	ID string `json:"id,omitempty"` // empty: the newest
	// WhyOf asks for the cause of a VM's step.
	WhyOf planner.VMID `json:"why_of,omitempty"`
}

// knownPlan is a plan that a host has computed. The zero value is none.
type knownPlan struct {
	IsKnown    bool            `json:"known"`
	Age        time.Duration   `json:"age_ns"`
	Migrations []api.PlanMove  `json:"moves"`
	Layout     capacity.Layout `json:"layout"`
	// IsPartial is true if it is truncated, or leaves out a live host.
	IsPartial bool `json:"partial,omitempty"`
	// Revisions is the sum of those in its survey.
	Revisions packing.Revision `json:"revisions,omitempty"`
	// Why answers recallRequest.WhyOf. Present is then the revision of the host that answers, also if it knows no plan.
	// askForPlan returns the sum of all.
	Why     string           `json:"why,omitempty"`
	Present packing.Revision `json:"present,omitempty"`

	steps []api.PlanStep // nil unless this host has computed it
	// isOffered is true for the repair of a drain or a placement, which is only found by its ID.
	isOffered  bool
	id         string
	computedAt time.Time
}

func (p *knownPlan) isValidAnswer(id string) bool {
	isWellFormed := len(p.Migrations) <= 2*maxPlanSteps && !slices.ContainsFunc(p.Migrations, isMalformed)
	return p.IsKnown && p.Age >= 0 && isWellFormed && (id == "" || id == api.PlanID(p.Migrations))
}

// isOutdated reports whether the plan is too old for a layout, some time after it was recalled.
func (p *knownPlan) isOutdated(layout capacity.Layout, later time.Duration) bool {
	age := p.Age + later
	return !p.IsKnown || age >= replanInterval || p.Layout != layout && age >= followInterval
}

// isFresh reports whether the whole plan was computed within freshTime, and for the same layout.
func (p *knownPlan) isFresh(layout capacity.Layout) bool {
	return p.IsKnown && !p.IsPartial && p.Age < freshTime && p.Layout == layout
}

func isMalformed(m api.PlanMove) bool {
	repairs := []planner.Repair{"", planner.RepairFailover, planner.RepairDrain, planner.RepairPlace}
	return len(m.VMs) == 0 || m.To.ID == "" || !slices.Contains(repairs, planner.Repair(m.Repair))
}

// knownPlans is safe for concurrent use.
type knownPlans struct {
	mu    sync.Mutex
	plans []knownPlan // newest first
}

func (k *knownPlans) addPlan(p knownPlan) {
	p.IsKnown = true
	p.id = api.PlanID(p.Migrations)
	p.computedAt = time.Now()
	k.mu.Lock()
	defer k.mu.Unlock()
	others := slices.DeleteFunc(k.plans, func(old knownPlan) bool { return old.id == p.id })
	k.plans = append([]knownPlan{p}, others[:min(len(others), maxKnownPlans-1)]...)
}

func (k *knownPlans) findPlan(id string) knownPlan {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, p := range k.plans {
		p.Age = time.Since(p.computedAt)
		if p.Age < planLifetime && (id == "" && !p.isOffered || id == p.id) {
			return p
		}
	}
	return knownPlan{}
}

func (a *Advisor) answerRecall(_ context.Context, _ planner.HostID, r recallRequest) (knownPlan, error) {
	return a.answerRequest(r), nil
}

func (a *Advisor) answerRequest(r recallRequest) knownPlan {
	p := a.known.findPlan(r.ID)
	if i := p.findStep(r.WhyOf); i >= 0 && i < len(p.steps) {
		p.Why = p.steps[i].Why
	}
	if r.WhyOf != "" {
		p.Present = a.opts.Surveyor.ReadRevision()
	}
	return p
}

// findStep returns the index of a VM's first migration, or -1.
func (p *knownPlan) findStep(vm planner.VMID) int {
	return slices.IndexFunc(p.Migrations, func(m api.PlanMove) bool { return slices.Contains(listVMIDs(m), vm) })
}

// recallPlan returns the plan of an ID, or without one the newest plan of all hosts.
func (a *Advisor) recallPlan(ctx context.Context, id string) knownPlan {
	return a.askForPlan(ctx, recallRequest{ID: id}, recallTime)
}

func (a *Advisor) askForPlan(ctx context.Context, r recallRequest, timeout time.Duration) knownPlan {
	newest := a.answerRequest(r)
	if r.ID != "" && newest.IsKnown {
		return newest
	}
	replies := cluster.CallAll[knownPlan](ctx, a.opts.Mesh, a.opts.Hosts.ListLivePeers(), timeout, methodRecall, r)
	present := newest.Present
	for _, p := range replies.ListAnswers() {
		present += p.Present
		if p.isValidAnswer(r.ID) && (!newest.IsKnown || p.Age < newest.Age) {
			newest = p
		}
	}
	newest.Present = present
	return newest
}

// FindPlan returns the migrations of a plan that any host has computed.
func (a *Advisor) FindPlan(ctx context.Context, id string) ([]api.PlanMove, error) {
	p := a.recallPlan(ctx, id)
	if !p.IsKnown {
		return nil, fmt.Errorf("plan %q: %w; `headroom plan` shows the current one", id, api.ErrNotFound)
	}
	return p.Migrations, nil
}

// RememberRepair lets FindPlan find the migrations that the dry run of a drain, place or reserve has offered.
func (a *Advisor) RememberRepair(migrations []api.PlanMove) {
	a.known.addPlan(knownPlan{Migrations: migrations, isOffered: true})
}

// FindOwnMigration returns the step of the newest plan that migrates a VM away from this host, with that VM first.
func (a *Advisor) FindOwnMigration(ctx context.Context, vm planner.VMID) (api.PlanMove, bool) {
	for _, m := range a.keepOwnMigrations(a.recallPlan(ctx, "").Migrations) {
		if i := slices.Index(listVMIDs(m), vm); i >= 0 {
			m.VMs = slices.Concat(m.VMs[i:], m.VMs[:i])
			return m, true
		}
	}
	return api.PlanMove{}, false
}

func (a *Advisor) keepOwnMigrations(migrations []api.PlanMove) []api.PlanMove {
	return slices.DeleteFunc(slices.Clone(migrations), func(m api.PlanMove) bool { return m.From.ID != string(a.opts.ID) })
}

func listVMIDs(m api.PlanMove) (ids []planner.VMID) {
	for _, vm := range m.VMs {
		ids = append(ids, planner.VMID(vm.ID))
	}
	return ids
}
