package api

import (
	"context"
	"time"
)

// Services answer the routes. An agent sets all of them, and a test those that it needs. A route whose service is nil
// answers with ErrNotFound. Without Audit, so does every command that would be logged.
//
// All methods may be called from any goroutine. A guest is given by its name or UUID, and a host by its name or ID.
type Services struct {
	// These combine several parts of the agent.
	Status     StatusService
	Guests     GuestService
	Migrations MigrationService
	Commands   CommandService

	// Each of these is one part of the agent.
	Acceptances   AcceptanceService
	Audit         AuditService
	Cordon        CordonService
	Events        EventService
	Failures      FailureService
	Health        HealthService
	History       HistoryService
	Inventory     InventoryService
	Notifications NotificationService
	Placement     PlacementService
	Plans         PlanService
	Power         PowerService
	Returns       ReturnService
}

// A route names its service with one of these functions.

func useStatus(s *Services) StatusService              { return s.Status }
func useGuests(s *Services) GuestService               { return s.Guests }
func useMigrations(s *Services) MigrationService       { return s.Migrations }
func useCommands(s *Services) CommandService           { return s.Commands }
func useAcceptances(s *Services) AcceptanceService     { return s.Acceptances }
func useAudit(s *Services) AuditService                { return s.Audit }
func useCordon(s *Services) CordonService              { return s.Cordon }
func useFailures(s *Services) FailureService           { return s.Failures }
func useHealth(s *Services) HealthService              { return s.Health }
func useHistory(s *Services) HistoryService            { return s.History }
func useInventory(s *Services) InventoryService        { return s.Inventory }
func useNotifications(s *Services) NotificationService { return s.Notifications }
func usePlacement(s *Services) PlacementService        { return s.Placement }
func usePlans(s *Services) PlanService                 { return s.Plans }
func usePower(s *Services) PowerService                { return s.Power }
func useReturns(s *Services) ReturnService             { return s.Returns }

// StatusService describes this host and its cluster.
type StatusService interface {
	Status() Status
	// Overview returns this host in short, with what its VMs needed for the time back.
	Overview(back time.Duration) Overview
	Members() []Member
	Slots() []Slot
	Offers(q Query) (List[Offer], error)
	// Report says what headroom has moved from this host for the time back, or would have moved.
	Report(ctx context.Context, back time.Duration) (Report, error)

	// Cluster and ClusterReport ask every host for its Overview or its Report, all at the same time.
	Cluster(ctx context.Context, back time.Duration) Cluster
	ClusterReport(ctx context.Context, back time.Duration) ClusterReport
	// ReadHost passes a request that only reads on to another host.
	ReadHost(ctx context.Context, host, target string) (Reply, error)

	// Capacity checks N+1 and the runway. CheckFailover does that anew, and leaves out the spare hosts.
	Capacity(ctx context.Context, q CapacityQuery) (Capacity, error)
	CheckFailover(ctx context.Context) (Capacity, error)
}

// GuestService describes the guests of this host, and changes their rules.
type GuestService interface {
	VMs() []VM
	// Guests returns the VMs and the running containers.
	Guests() []VM
	Forecast(vm string) (VMForecast, error)
	// History returns the CPU demand of a VM for the time back, as means over step. With 0, the service chooses it.
	History(vm string, back, step time.Duration) (History, error)
	// ImportHistory adds what another program has measured. What the agent has measured itself stays.
	ImportHistory(vm string, history ImportedHistory) (ImportReply, error)
	GuestDeletion(ctx context.Context, id string) (GuestDeletion, error)
	// ListVMIDs returns the guests of all hosts, if the platform numbers them.
	ListVMIDs(ctx context.Context) []NumberedGuest

	// Rules returns all VMs of this host with their rules.
	Rules() []VMRules
	// CheckRules asks all hosts for their VMs, and says whether each rule holds. With a host, it returns only the
	// rules of the VMs there.
	CheckRules(ctx context.Context, host string) RuleReport
	ListRuleBreaches(ctx context.Context) (RuleBreaches, error)
	FindRuleCommand(vm string, change RuleChange) (RuleCommand, error)
	ChangeRules(ctx context.Context, vm string, change RuleChange) (VMRules, error)
}

// MigrationService covers the migrations of this host, from the planner's decision to the images that remain.
type MigrationService interface {
	Decisions(q Query) (List[Decision], error)
	Decision(id string) (Decision, error)
	// Plan makes a planning round that starts nothing. It probes other hosts.
	Plan(ctx context.Context) (Plan, error)
	// Explain says why a VM stays or moved, or why a decision was made.
	Explain(what string) (Explanation, error)
	// Answer approves or rejects a decision that waits for approval.
	Answer(decision string, approve bool) (AnswerReply, error)

	Migrations(q Query) (List[Migration], error)
	// Destinations says where a VM could go, and what stands in the way.
	Destinations(ctx context.Context, vm string) (Destinations, error)
	// Migrate moves a VM. It returns when the migration has started.
	Migrate(ctx context.Context, vm string, r MigrateRequest) (MigrateReply, error)
	// CancelMigration asks to stop the outgoing migration of a VM, and returns it without waiting for its end.
	CancelMigration(ctx context.Context, vm, operator string) (Migration, error)
	Orphans() []Orphan
	// Override ends a migration because an operator says so.
	Override(ctx context.Context, vm string, r OverrideRequest) error
	// Incoming answers libvirt's hook. Libvirt waits for the answer, so the service must not call libvirt.
	Incoming(ctx context.Context, r IncomingRequest) (IncomingReply, error)
	CheckStart(ctx context.Context, r StartRequest) (StartReply, error)

	Images() []Image
	// DeleteImage deletes an image that was left behind.
	DeleteImage(ctx context.Context, path string) error
	ForceDeleteImage(ctx context.Context, path string) error
}

// CommandService takes the commands that stay in force. A drain, a pause and a mode are on disk when the call returns.
type CommandService interface {
	Drain() Drain
	// ConfirmDrain asks the platform before it calls the host empty.
	ConfirmDrain(ctx context.Context, state Drain) Drain
	CheckShutdown(ctx context.Context) Drain
	// PreviewDrain says what a drain of this host would do.
	PreviewDrain(ctx context.Context, r DrainRequest) (DrainPlan, error)
	SetDrain(on bool, r DrainRequest) (Drain, error)
	// ApproveReturn lets the VMs that have left a host in a drain return there.
	ApproveReturn(home string, r ReturnApproval) error
	// AnnounceRolling keeps rolling maintenances from overlapping.
	AnnounceRolling(r Rolling) (isRenewal bool, err error)

	Pause() Pause
	// SetPause pauses or resumes the whole cluster. A pause ends after the time lasts, or, if that is 0, when an
	// operator resumes.
	SetPause(on bool, reason string, lasts time.Duration) (Pause, error)

	Mode() Mode
	SetMode(mode string) (Mode, error)
}

// AcceptanceService keeps the findings that are accepted on this host.
type AcceptanceService interface {
	ListFindings(ctx context.Context) (ClusterFindings, error)
	ListAcceptances() []Acceptance
	AcceptFinding(ctx context.Context, r AcceptRequest) (Acceptance, error)
	RemoveAcceptance(ctx context.Context, r AcceptRequest) (Acceptance, error)
	AcceptTerraform(ctx context.Context, r TerraformAcceptRequest) (TerraformAcceptances, error)
	AcceptUnmarked(ctx context.Context, r UnmarkedRequest) (UnmarkedGuests, error)
}

// AuditService keeps the commands that operators have run.
type AuditService interface {
	// SaveOrder keeps a command that has been answered.
	SaveOrder(o Order)
	List(q Query) (List[Order], error)
}

// CordonService closes this host to VMs without emptying it.
type CordonService interface {
	SetCordon(isOn bool, reason string) (Cordon, error)
}

// EventService passes on what happens.
type EventService interface {
	// EventsAfter returns the events that follow the one with the ID after, and a channel that is closed when there
	// are more. last is the ID to go on with. If after is empty, the stream begins now. If events were lost in
	// between, the first event says so.
	EventsAfter(after string) (events []Event, last string, more <-chan struct{})
}

// FailureService follows the unreachable hosts.
type FailureService interface {
	StatePoweredOff(ctx context.Context, s PowerOffStatement) (RestartPlan, error)
}

// HealthService knows the cluster's problems.
type HealthService interface {
	Health() Health
	CheckConnections(ctx context.Context) Health
	AcknowledgeAlarms(which Acknowledgement) Health
	AddSilence(s Silence) error
	RemoveSilence(s Silence) error
}

// HistoryService answers questions about the history of the whole cluster.
type HistoryService interface {
	VMTimeline(ctx context.Context, vm string, p Period) (Timeline, error)
	HostTimeline(ctx context.Context, host string, p Period) (Timeline, error)
	Consumers(ctx context.Context, p Period) Consumers
	Diagnose(ctx context.Context, vm string, p Period) (Diagnosis, error)
	Incidents(ctx context.Context, vm string, p Period) (IncidentList, error)
	Loads(ctx context.Context, q LoadQuery) (Loads, error)
	SizeFindings(ctx context.Context, vms []string) SizeFindings
}

// InventoryService knows which hosts belong to the cluster.
type InventoryService interface {
	// SayFarewell tells the other hosts that this one leaves the cluster permanently.
	SayFarewell(ctx context.Context) (Farewell, error)
}

// NotificationService sends notifications.
type NotificationService interface {
	TestAllHosts(ctx context.Context) []NotificationTest
}

// PlacementService finds capacity for new VMs, and reserves it. Its methods may wait for other hosts.
type PlacementService interface {
	Place(ctx context.Context, r PlaceRequest) (Placements, error)
	ReserveOrOffer(ctx context.Context, r ReserveRequest) (Reservation, error)
	Release(ctx context.Context, name string) (Reservation, error)
	ListReservations(ctx context.Context) (Reservations, error)
}

// PlanService plans for the whole cluster.
type PlanService interface {
	ComputePlan(ctx context.Context) (ClusterPlan, error)
	FindPlan(ctx context.Context, id string) ([]PlanMove, error)
	ApproveStep(ctx context.Context, m PlanMove) (StepResult, error)
}

// PowerService lets this host sleep, and wakes others.
type PowerService interface {
	Power() Power
	// OrderSleep lets this host empty itself and power itself off. It returns when that has begun.
	OrderSleep(ctx context.Context, r SleepRequest) (Power, error)
	// WakeHost begins to wake a host. For this host it cancels the preparation for sleep.
	WakeHost(ctx context.Context, host string) (Power, error)
}

// ReturnService brings back the VMs that have left in the last drain.
type ReturnService interface {
	BeginReturn(ReturnRequest) (Return, error)
	AdoptGuests() error
	Return() Return
}
