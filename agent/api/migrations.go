package api

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"headroom/internal/blocker"
)

// Migration is one attempt to move a VM, running or ended.
type Migration struct {
	ID      string     `json:"id"`
	VM      string     `json:"vm"`
	VMName  string     `json:"vm_name"`
	Attempt uint64     `json:"attempt"`
	From    string     `json:"from"`
	To      string     `json:"to"`
	Role    string     `json:"role"` // "source" or "destination"
	Phase   string     `json:"phase"`
	Outcome string     `json:"outcome,omitempty"`
	Reason  string     `json:"reason,omitempty"`
	Cause   string     `json:"cause"` // "planner", "operator", "peer", "manager" or "other"
	Started time.Time  `json:"started"`
	Ended   *time.Time `json:"ended"`
	// Method is "offline" or "restart", or empty for a live migration. Only the source reports it.
	Method string `json:"method,omitempty"`
	// Cancelled is set at the source if the outcome is "aborted" because an operator has cancelled the migration.
	Cancelled bool `json:"cancelled,omitempty"`
	// Purpose is known only at the source, and only if headroom started the migration.
	// The cause of the migration: manual, drain, sleep, return, follow, rule, memory, contention, make-room, space, preference, balance or recovery.
	Purpose Purpose `json:"purpose,omitempty"`
	// MovedBack is true if a manager has undone the migration at once.
	MovedBack bool `json:"moved_back,omitempty"`
	// NegotiateMS is the time from the first message to the lease.
	NegotiateMS         *float64 `json:"negotiate_ms"`
	CopyS               *float64 `json:"copy_s"`
	BlackoutMS          *float64 `json:"blackout_ms"`
	PredictedCopyS      *float64 `json:"predicted_copy_s"`
	PredictedBlackoutMS *float64 `json:"predicted_blackout_ms"`
	// LeadS is how long before the predicted contention the migration ended.
	LeadS        *float64   `json:"lead_s"`
	ContentionAt *time.Time `json:"predicted_contention_at"`
	// Resource is what runs short: cpu, memory, disk or network.
	Resource string `json:"resource,omitempty"`
	// Relieves is as in Decision.
	Relieves        Resource `json:"relieves,omitempty"`
	ProgressPercent *float64 `json:"progress_percent"`
	// SpeedBps is that of the copy: at present, and its mean once it has ended.
	SpeedBps *float64 `json:"speed_bytes_per_s,omitempty"`
	// CompressedShare is the share of its bytes that has crossed the link. It is absent unless the source has compressed some.
	CompressedShare *float64 `json:"compressed_share,omitempty"`
	DecisionID      string   `json:"decision_id,omitempty"`
	// Why is the reason of the decision, and Effect what was measured after it. Effect is
	// null until that is known. Both are known only at the source.
	Why    string   `json:"why,omitempty"`
	Effect *Outcome `json:"effect"`
	// Summary is the reason as in Decision.Summary, without the planner's arithmetic.
	Summary string `json:"summary,omitempty"`
	// BackupLoss says that no job backs the guest up at the destination, unlike at the source. Only the source has it.
	BackupLoss string `json:"backup_loss,omitempty"`
}

// MigrateRequest asks for a VM to be moved. If To is empty, the agent chooses the host.
type MigrateRequest struct {
	To string `json:"to"`
	blocker.Permissions
	// DeleteSource deletes the old images as soon as their copies are confirmed.
	DeleteSource bool `json:"delete_source,omitempty"`
	// AllowThrottling lets the hypervisor slow down a busy VM, and MaxDowntimeMS pause it for that long.
	AllowThrottling bool    `json:"allow_throttling,omitempty"`
	MaxDowntimeMS   float64 `json:"max_downtime_ms,omitempty"` // how long a busy VM may be paused, from 1 to 600000
}

// MigrateReply names the migration that was started.
type MigrateReply struct {
	VM      string `json:"vm"`
	Attempt uint64 `json:"attempt"`
	To      string `json:"to"`
	Method  string `json:"method,omitempty"` // offline or restart; absent for a live migration
	// Bytes are sent, of memory and disks, and the copy takes CopyS. Both are predicted.
	Bytes uint64   `json:"predicted_bytes"`
	CopyS *float64 `json:"predicted_copy_s"`
	// Unchecked says what the destination could not check of the VM's storage and networks.
	Unchecked string `json:"unchecked,omitempty"`
	// BackupLoss says that no job backs the guest up at the destination, unlike here.
	BackupLoss string `json:"backup_loss,omitempty"`
	// WorstCase says how much memory the destination could lack, if the migration overcommits it.
	WorstCase string `json:"worst_case,omitempty"`
	// Balancer says that the platform's own balancer may move the guest again.
	Balancer string `json:"balancer,omitempty"`
}

// Destinations says where a VM could go now. Obstacles keep it on its host.
type Destinations struct {
	VM        string        `json:"vm"` // UUID
	Name      string        `json:"name"`
	Obstacles []Obstacle    `json:"obstacles"` // What keeps an operator from migrating the VM
	Hosts     []Destination `json:"hosts"`
	Method    string        `json:"method,omitempty"` // offline or restart; absent for a live migration
	// Blockers has all that keeps the VM on its host, for whichever cause.
	Blockers []Blocker `json:"blockers,omitempty"`
	// Held says why only an operator or a drain migrates the VM for now.
	Held string `json:"held,omitempty"`
	// NoReturn names the findings for which this host would not take the VM back, each with the command that accepts it.
	NoReturn string `json:"no_return,omitempty"`
	// LastFailure is the VM's latest migration, if that has failed. Its cause may be one that no check can see.
	LastFailure *Migration `json:"last_failure,omitempty"`
}

// Blocker is one reason why a guest stays on its host.
type Blocker struct {
	Code   string `json:"code"` // Such as job, local_disks or storage_outage
	Text   string `json:"text"`
	Remedy string `json:"remedy,omitempty"` // What to do about it
	// Stops lists the migrations that it prevents: manual, drain, return, follow (of an affinity group) and optional (all others).
	Stops []string `json:"stops"`
	// PreventsFailover is true if the guest could not be restarted on another host.
	PreventsFailover bool `json:"prevents_failover,omitempty"`
	// IsPassing is true if it ends by itself. Text then names what has to end.
	IsPassing bool `json:"is_passing,omitempty"`
}

// Destination is a host that was asked whether it could take a VM.
type Destination struct {
	Host      string     `json:"host"`
	Accepts   bool       `json:"accepts"`
	Obstacles []Obstacle `json:"obstacles"`
	// Unchecked says what the host could not check of the VM's storage and networks.
	Unchecked []string `json:"unchecked,omitempty"`
	// BackupLoss says that no job would back the guest up there, unlike here.
	BackupLoss string `json:"backup_loss,omitempty"`
}

// Obstacle is a reason why a VM cannot move, and what to do about it.
type Obstacle struct {
	Kind string `json:"kind"`
	Text string `json:"text"`
	Fix  string `json:"fix,omitempty"` // What to do about it
}

// Orphan is a migration that this host cannot end alone: it waits for the other host,
// or for an operator. Until then its copy never runs.
type Orphan struct {
	VM         string  `json:"vm"`
	Name       string  `json:"name"`
	Role       string  `json:"role" schema:"enum: [source, destination, unknown]"` // "source", "destination", or "unknown": a paused VM whose stamp belongs to no known migration
	Peer       string  `json:"peer"`
	Attempt    uint64  `json:"attempt"`
	State      string  `json:"state"`       // of the migration
	LocalState string  `json:"local_state"` // of the VM on this host, as libvirt shows it
	WaitsS     float64 `json:"waits_s"`
	Advice     string  `json:"advice"`
}

// OverrideRequest forces the end of a migration. By and Evidence must not be empty.
// They are written to the journal and the log, and are not checked.
type OverrideRequest struct {
	Action   string `json:"action" schema:"enum: [resume, destroy, close]"` // "resume", "destroy" or "close"
	By       string `json:"by"`
	Evidence string `json:"evidence"`
}

// OverrideReply says that an override is in the journal.
type OverrideReply struct {
	VM     string `json:"vm"`
	Action string `json:"action"`
}

// IncomingRequest is the question of libvirt's hook: may this VM come to this host?
// Attempt, Lease, From and To are the stamp in the VM's metadata. Lease is empty in a
// manual migration.
type IncomingRequest struct {
	VM      string `json:"vm"` // UUID
	Name    string `json:"name"`
	Attempt uint64 `json:"attempt"`
	Lease   string `json:"lease"` // empty in a manual migration
	From    string `json:"from"`  // host IDs
	To      string `json:"to"`
}

// IncomingReply is the answer. If Allow is true, the arrival is in the journal.
type IncomingReply struct {
	Allow  bool   `json:"allow"`
	Reason string `json:"reason,omitempty"` // why not
}

var migrationRoutes = []route{{
	pattern: "GET /migrations", access: forPeers,
	id: "migrations", summary: "Migrations, running and ended, newest first",
	parameters: pageParameters,
	failures:   []int{400},
	handler:    answerPage(useMigrations, MigrationService.Migrations),
}, {
	pattern: "GET /orphans", access: forPeers,
	id: "orphans", summary: "Migrations that this host cannot end alone",
	handler: answerItems(useMigrations, MigrationService.Orphans),
}, {
	pattern: "POST /vms/{vm}/migrate", access: forOperators, audit: "migrate", status: http.StatusAccepted,
	id: "migrate", summary: "Move a VM; if \"to\" is empty, the agent chooses the host",
	parameters: []parameter{vmParameter},
	success:    "The migration has started; follow it in /v1/migrations or /v1/events",
	failures:   []int{400, 404, 409},
	handler: answerBody(useMigrations, func(s MigrationService, r *http.Request, req MigrateRequest) (MigrateReply, error) {
		return s.Migrate(r.Context(), r.PathValue("vm"), req)
	}),
}, {
	pattern: "GET /vms/{vm}/destinations", access: forPeers,
	id: "destinations", summary: "Where a VM could go now, and any obstacles",
	parameters: []parameter{vmParameter},
	failures:   []int{400, 404, 409},
	handler: answerRequest(useMigrations, func(s MigrationService, r *http.Request) (Destinations, error) {
		return s.Destinations(r.Context(), r.PathValue("vm"))
	}),
}, {
	pattern: "POST /vms/{vm}/override", access: forOperators, audit: "override",
	id: "override", summary: "Force the end of a migration that waits for the other host",
	parameters: []parameter{vmParameter},
	success:    "The override is in the journal and takes effect now",
	failures:   []int{400, 404, 409},
	handler: answerBody(useMigrations, func(s MigrationService, r *http.Request, req OverrideRequest) (OverrideReply, error) {
		if operator, ok := findOperator(r.Context()); ok {
			req.By = operator.Name
		}
		vm := r.PathValue("vm")
		return OverrideReply{VM: vm, Action: req.Action}, s.Override(r.Context(), vm, req)
	}),
}, {
	pattern: "POST /incoming", access: forLocalAdmins,
	id: "incoming", summary: "May this VM come to this host? Libvirt’s qemu hook asks this",
	description: "A VM may come once for each lease, and that is in the journal when the answer comes. A VM without a lease comes by a manual " +
		"migration.",
	success:  "The answer, yes or no",
	failures: []int{400, 409},
	handler:  answerBody(useMigrations, withContext(MigrationService.Incoming)),
}}

// Migrations returns the latest migrations, newest first. If q.Limit is 0, it returns all
// that are kept.
func (c *Client) Migrations(ctx context.Context, q Query) ([]Migration, error) {
	return getPages[Migration](ctx, c, "/migrations", q)
}

// Migrate starts to move a VM. Without a destination, the agent chooses one.
func (c *Client) Migrate(ctx context.Context, vm string, r MigrateRequest) (MigrateReply, error) {
	return post[MigrateReply](ctx, c, "/vms/"+url.PathEscape(vm)+"/migrate", r)
}

// Destinations returns where a VM could go now, and what stands in the way.
func (c *Client) Destinations(ctx context.Context, vm string) (Destinations, error) {
	return get[Destinations](ctx, c, "/vms/"+url.PathEscape(vm)+"/destinations", nil)
}

// Orphans returns the migrations that wait for the other host or for an operator.
func (c *Client) Orphans(ctx context.Context) ([]Orphan, error) {
	return getList[Orphan](ctx, c, "/orphans")
}

// Override ends a migration because an operator says so.
func (c *Client) Override(ctx context.Context, vm string, r OverrideRequest) error {
	_, err := post[OverrideReply](ctx, c, "/vms/"+url.PathEscape(vm)+"/override", r)
	return err
}

// Incoming asks whether a VM may come to this host, as libvirt's hook does.
func (c *Client) Incoming(ctx context.Context, r IncomingRequest) (IncomingReply, error) {
	return post[IncomingReply](ctx, c, "/incoming", r)
}

// ReasonMovedBack begins the Reason of a migration that has succeeded, and that a manager has undone at once.
const ReasonMovedBack = "it was moved back"

// The values of Migration.Method for a migration that is not live.
const (
	MethodOffline = "offline"
	MethodRestart = "restart"
)
