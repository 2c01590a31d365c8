package api

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"
)

// ClusterPlan is the sequence of migrations that mode auto would make in the cluster.
type ClusterPlan struct {
	// ID is the PlanID of the steps; empty if there are none.
	ID    string        `json:"id"`
	At    time.Time     `json:"at"`
	Steps []PlanStep    `json:"steps"`
	Hosts []PlannedHost `json:"hosts"`
	// AgeS is as in Capacity.
	AgeS float64 `json:"age_s,omitempty"`
	// Missing hosts neither send nor receive a VM in the plan.
	Missing []SilentHost `json:"missing"`
	// LosesFailover says which failure the cluster would no longer tolerate. Load balancing alone never causes that.
	LosesFailover string `json:"loses_failover,omitempty"`
	// RestoresFailover is true if the cluster lacks the capacity for N+1, and has it after the steps, whatever their cause.
	RestoresFailover bool `json:"restores_failover,omitempty"`
	// Note says what the plan leaves to the platform's own balancer, or that a search has stopped at its limit.
	Note string `json:"note,omitempty"`
	// IsTruncated is true if the search has reached its limit of steps or time.
	IsTruncated bool `json:"truncated,omitempty"`
	// LastWeek is what the last week's load would have caused in the present placement, and in that after the plan.
	LastWeek OverloadEstimate `json:"last_week,omitzero"`
}

// OverloadEstimate compares a placement with migrations and one without them.
type OverloadEstimate struct {
	Without Overloads `json:"without"`
	With    Overloads `json:"with"`
}

// Overloads counts the times in which the guests of a host need more of a resource than it has.
type Overloads struct {
	Incidents int `json:"incidents"`
	// SlowS is their length, summed over hosts and resources.
	SlowS float64 `json:"slow_s"`
}

// PeakChange is the highest load on a limit of a host, as shares of that limit. It covers the present, the forecast
// of a day and the last week.
type PeakChange struct {
	Resource Resource `json:"resource"` // cpu, memory, disk or network
	// Pool names the disk or uplink.
	Pool   string  `json:"pool,omitempty"`
	Before float64 `json:"before"`
	After  float64 `json:"after"`
	// Timing and From are those of the higher one.
	Timing PeakTiming `json:"timing" schema:"enum: [now, daily, forecast, past]"`
	From   time.Time  `json:"from"`
}

// PeakTiming says how a peak is known.
type PeakTiming string

// The values of PeakTiming.
const (
	PeakNow      PeakTiming = "now"
	PeakDaily    PeakTiming = "daily"
	PeakForecast PeakTiming = "forecast"
	PeakPast     PeakTiming = "past"
)

// PlanName is a VM or a host of a plan.
type PlanName struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

// PlanMove is what an operator approves.
type PlanMove struct {
	// VMs has several if they are an affinity group.
	VMs     []PlanName `json:"vms"`
	From    PlanName   `json:"from"`
	To      PlanName   `json:"to"`
	Purpose Purpose    `json:"purpose"`
	// ForVM is the ID of the VM for which this frees capacity, and ForHost that of its host. Its step must follow.
	ForVM   string `json:"for_vm,omitempty"`
	ForHost string `json:"for_host,omitempty"`
	// Repair is set if the step frees capacity for N+1, a drain, or a new VM or reservation. It only runs when approved.
	Repair string `json:"repair,omitempty" schema:"enum: [failover, drain, place]"`
	// CopiesDisks is true if approving the step is the consent to copy local disks. Without it, such a step is dropped.
	CopiesDisks bool `json:"copies_disks,omitempty"`
}

// PlanStep is a migration with its figures, which assume that the earlier steps are complete.
type PlanStep struct {
	Move PlanMove `json:"move"`
	Why  string   `json:"why"`
	// Mode is that of the VM or its host. In mode auto it needs no approval.
	Mode       string  `json:"mode"`
	GainCS     float64 `json:"gain_core_seconds"`
	CostCS     float64 `json:"cost_core_seconds"`
	Bytes      uint64  `json:"bytes"`
	CopyS      float64 `json:"copy_seconds"`
	DowntimeMS float64 `json:"downtime_ms"`
	// AdviseOnly is why headroom cannot make this migration itself; empty: it can.
	AdviseOnly string `json:"advise_only,omitempty"`
	// QuietUntil is until when, at least, mode auto waits because of quiet hours. An approval starts the step at once.
	QuietUntil time.Time `json:"quiet_until,omitzero"`
	// Relief is the peak of the source that a step against contention lowers.
	Relief *PeakChange `json:"relief,omitempty"`
}

// PlannedHost is a host before the first step of a plan and after the last.
type PlannedHost struct {
	Name   string      `json:"name"`
	Before PlannedLoad `json:"before"`
	After  PlannedLoad `json:"after"`
	// Peaks is absent if the host lacks data.
	Peaks *PlannedPeaks `json:"peaks,omitempty"`
	// Note says why the host sends or takes no VMs, or what the plan leaves unsolved there.
	Note string `json:"note,omitempty"`
}

// PlannedPeaks has the peak of each resource whose limit is known.
type PlannedPeaks struct {
	CPU     *PeakChange `json:"cpu,omitempty"`
	Memory  *PeakChange `json:"memory,omitempty"`
	Disk    *PeakChange `json:"disk,omitempty"`
	Network *PeakChange `json:"network,omitempty"`
}

// PlannedLoad has a host's allocated memory and present CPU demand, as shares of its capacity for VMs. They are null
// if the host lacks data.
type PlannedLoad struct {
	VMs    int      `json:"vms"`
	Memory *float64 `json:"memory"`
	CPU    *float64 `json:"cpu"`
	// Disk is the present demand on the fullest local disk whose limit is known, as a share of that limit.
	Disk *float64 `json:"disk,omitempty"`
	// Network is the same for the fullest direction of an uplink.
	Network *float64 `json:"network,omitempty"`
}

// StepState is a source's answer to the approval of a step.
type StepState string

// The states of a StepResult.
const (
	StepStarted StepState = "started"
	StepBusy    StepState = "busy"    // it was not started, and may succeed shortly
	StepDropped StepState = "dropped" // it is not allowed, or no longer worth its cost
)

// StepResult is the answer to the approval of a step.
type StepResult struct {
	State  StepState `json:"state" schema:"enum: [started, busy, dropped]"`
	Reason string    `json:"reason,omitempty"`
	// At is when the source began its check, by its own clock.
	At time.Time `json:"at"`
}

// PlanID returns a hash of some migrations. With it a client verifies that it approves what was displayed.
func PlanID(migrations []PlanMove) string {
	const idBytes = 6
	if len(migrations) == 0 {
		return ""
	}
	hash := sha256.New()
	for _, m := range migrations {
		fmt.Fprintf(hash, "%q %q %q %q %q\n", m.VMs, m.From, m.To, m.ForVM, m.ForHost)
	}
	return hex.EncodeToString(hash.Sum(nil)[:idBytes])
}

// ListMoves returns the migrations of all steps.
func (p *ClusterPlan) ListMoves() []PlanMove {
	migrations := make([]PlanMove, len(p.Steps))
	for i := range p.Steps {
		migrations[i] = p.Steps[i].Move
	}
	return migrations
}

var planRoutes = []route{{
	pattern: "GET /cluster/plan", access: forReaders,
	id: "clusterPlan", summary: "The migrations that mode auto would make in the cluster; nothing is started",
	failures: []int{409},
	handler:  answerCall(usePlans, PlanService.ComputePlan),
}, {
	pattern: "GET /cluster/plan/{id}", access: forReaders,
	id: "findPlan", summary: "The migrations of a plan that any host has computed recently",
	parameters: []parameter{{name: "id"}},
	failures:   []int{404},
	handler: answerRequest(usePlans, func(s PlanService, r *http.Request) (List[PlanMove], error) {
		migrations, err := s.FindPlan(r.Context(), r.PathValue("id"))
		return List[PlanMove]{Items: migrations}, err
	}),
}, {
	pattern: "POST /plan/steps", access: forOperators, audit: "approve-step", amendAudit: auditStep,
	id: "approveStep", summary: "Check a step of the plan again and start it; this host must be its source",
	failures: []int{400},
	handler:  answerBody(usePlans, withContext(PlanService.ApproveStep)),
}}

// planTimeout is how long an agent may take to compute a plan, or to check a step.
const planTimeout = 90 * time.Second

// getPlanned is get for an answer that needs the cluster's plan.
func getPlanned[T any](ctx context.Context, c *Client, path string, q url.Values) (out T, err error) {
	ctx, cancel := context.WithTimeout(ctx, planTimeout)
	defer cancel()
	err = c.do(ctx, http.MethodGet, path, q, nil, &out)
	return out, err
}

// ClusterPlan computes the plan of the cluster. It starts nothing.
func (c *Client) ClusterPlan(ctx context.Context) (ClusterPlan, error) {
	plan, err := getPlanned[ClusterPlan](ctx, c, "/cluster/plan", nil)
	if err != nil {
		return ClusterPlan{}, err
	}
	return plan, checkPlanID(plan.ID, plan.ListMoves())
}

// FindPlan returns the migrations of a plan that any host has computed recently.
func (c *Client) FindPlan(ctx context.Context, id string) ([]PlanMove, error) {
	list, err := get[List[PlanMove]](ctx, c, "/cluster/plan/"+url.PathEscape(id), nil)
	if err != nil {
		return nil, err
	}
	return list.Items, checkPlanID(id, list.Items)
}

func checkPlanID(id string, migrations []PlanMove) error {
	hasNoVM := func(m PlanMove) bool { return len(m.VMs) == 0 }
	if PlanID(migrations) != id || slices.ContainsFunc(migrations, hasNoVM) {
		return fmt.Errorf("the agent's answer does not match plan %q: ask another host", id)
	}
	return nil
}

// ApproveStep lets the host check a migration of its own VMs again, and start it.
func (c *Client) ApproveStep(ctx context.Context, m PlanMove) (StepResult, error) {
	ctx, cancel := context.WithTimeout(ctx, planTimeout)
	defer cancel()
	return post[StepResult](ctx, c, "/plan/steps", m)
}
