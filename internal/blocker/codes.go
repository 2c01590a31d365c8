package blocker

// Code names a kind of blocker. The API shows these words: do not change them.
type Code string

// The codes. docs/reference/api.md lists them for operators.
const (
	TiedToHost    Code = "tied_to_host"   // it uses something that only this host has
	CannotMigrate Code = "cannot_migrate" // its state or hardware allows no migration, but a restart elsewhere
	Unreadable    Code = "unreadable"     // the platform does not describe it now
	Hung          Code = "hung"           // QEMU does not answer, or a disk cannot be inspected
	HARule        Code = "ha_rule"        // a rule of the platform's HA lets only HA move it
	Terraform     Code = "terraform"      // Terraform would replace it on another host, and its owner has not consented
	Container     Code = "container"      // it would be restarted, and nobody has allowed that
	LocalDisks    Code = "local_disks"    // its disks would be copied; Request.WithDisks allows that
	NoGuard       Code = "no_guard"       // nothing would keep it from running on two hosts
	Job           Code = "job"            // the platform works on it, or is about to
	Monitor       Code = "monitor"        // QEMU answers a command, for which libvirt lets a migration wait
	Arrival       Code = "arrival"        // the time of its last migration is not in its metadata yet
	Prelaunch     Code = "prelaunch"      // it has a process, but has never run
	StorageOutage Code = "storage_outage" // QEMU would pause the guest, and then wait for its requests
	Migrating     Code = "migrating"      // it is leaving already; the planner knows that from Host.Outgoing
	Unconfirmed   Code = "unconfirmed"    // the destination of a failed migration may still have a copy
	Stalled       Code = "stalled"        // its aborted migration has not ended
	CopyMemory    Code = "copy_memory"    // its copy would make more memory resident than the host has free
	Planned       Code = "planned"        // an earlier step of a plan migrates it; only plans have this code
	AdviseOnly    Code = "advise_only"    // headroom lacks the privilege; the planner's migrations become advice
	Held          Code = "held"           // the platform gives a reason to put optional migrations off
	Balancer      Code = "balancer"       // the platform's own balancer may move it, and would undo the planner's migrations
	NoFailover    Code = "no_failover"    // it can migrate, but could not be restarted elsewhere
)

// MonitorText is the text of a Monitor blocker.
const MonitorText = "monitor command"

// BalancerText is the text of a Balancer blocker, by which a peer recognises it.
const BalancerText = "HA's balancer decides where it runs"

// field is the released field that shows a blocker: see Released. Lists are sorted by it.
type field uint8

const (
	fieldUnmovable field = iota
	fieldLocalDisks
	fieldGuard
	fieldBusy
	fieldAdviseOnly
	fieldHeld
	fieldFailover
	fieldCount
)

// codeRow has what all blockers with one code have in common.
type codeRow struct {
	stops Cause
	field field
	// rank orders the blockers of one field. The lowest is shown.
	rank           int
	isBrief        bool
	isFoundByAgent bool
	// remedy is empty if it depends on the guest. The blocker then has its own, or its text names one.
	remedy string
}

const (
	unlessManual = AnyMigration &^ Manual
	waitRemedy   = "wait until that has ended"
	manualRemedy = "`headroom migrate` and drains still move it"
)

var codeTable = map[Code]*codeRow{
	Unreadable:    {stops: AnyMigration, field: fieldUnmovable, rank: -2, remedy: "run `headroom doctor` on its host"},
	TiedToHost:    {stops: AnyMigration | Failover, field: fieldUnmovable, rank: -1},
	CannotMigrate: {stops: AnyMigration, field: fieldUnmovable},
	Hung:          {stops: AnyMigration, field: fieldUnmovable, remedy: "check its storage; `headroom health` names one that hangs"},
	HARule:        {stops: AnyMigration, field: fieldUnmovable, rank: 1},
	Terraform:     {stops: AnyMigration &^ Return, field: fieldUnmovable, rank: 1},
	Container:     {stops: AnyMigration, field: fieldUnmovable, rank: 2},
	LocalDisks:    {stops: AnyMigration | Failover, field: fieldLocalDisks},
	NoGuard:       {stops: unlessManual, field: fieldGuard, remedy: `set migration.guard to "paused"`},
	Stalled:       {stops: AnyMigration, field: fieldBusy, rank: -1, isFoundByAgent: true, remedy: waitRemedy},
	Migrating:     {stops: AnyMigration, field: fieldBusy, rank: -1, remedy: "wait until that has ended, or use `headroom migrate VM --cancel`"},
	Job:           {stops: AnyMigration, field: fieldBusy, remedy: waitRemedy},
	Monitor:       {stops: unlessManual, field: fieldBusy, isBrief: true, remedy: waitRemedy},
	Arrival:       {stops: unlessManual, field: fieldBusy, isBrief: true, remedy: waitRemedy},
	Prelaunch:     {stops: unlessManual, field: fieldBusy, remedy: waitRemedy},
	StorageOutage: {stops: AnyMigration, field: fieldBusy, isFoundByAgent: true, remedy: "repair the storage that `headroom health` names"},
	Unconfirmed:   {stops: AnyMigration, field: fieldBusy, isFoundByAgent: true, remedy: waitRemedy},
	CopyMemory:    {stops: AnyMigration, field: fieldBusy, isFoundByAgent: true, remedy: waitRemedy},
	Planned:       {stops: AnyMigration, field: fieldBusy, remedy: waitRemedy},
	AdviseOnly:    {stops: Manual | Drain | Return, field: fieldAdviseOnly},
	Held:          {stops: Optional, field: fieldHeld, remedy: manualRemedy},
	Balancer:      {stops: Optional, field: fieldHeld, rank: -1, remedy: manualRemedy},
	NoFailover:    {stops: Failover, field: fieldFailover},
}

// findRow takes a code without a row for one that stops everything.
func (c Code) findRow() *codeRow {
	if row, isKnown := codeTable[c]; isKnown {
		return row
	}
	return codeTable[TiedToHost]
}
