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
	DiskCopy      Code = "disk_copy"      // its QEMU can lose writes in a live copy of its disks, and nobody has accepted that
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
	AdviseOnly    Code = "advise_only"    // headroom lacks a permission; the planner's migrations become advice
	Held          Code = "held"           // the platform gives a reason to put optional migrations off
	Balancer      Code = "balancer"       // the platform's own balancer may move it, and would undo the planner's migrations
	NoFailover    Code = "no_failover"    // it can migrate, but could not be restarted elsewhere
)

// MonitorText is the text of a Monitor blocker.
const MonitorText = "monitor command"

// BalancerText is the text of a Balancer blocker.
const BalancerText = "HA's balancer decides where it runs"

// class groups the blockers of which a message names only the first. Lists are sorted by it.
type class uint8

const (
	classUnmovable class = iota
	classLocalDisks
	classGuard
	classBusy
	classAdviseOnly
	classHeld
	classFailover
)

// codeRow has what all blockers with one code have in common.
type codeRow struct {
	stops Cause
	class class
	// rank orders the blockers of one class. The lowest is shown.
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
	Unreadable:    {stops: AnyMigration, class: classUnmovable, rank: -2, remedy: "run `headroom doctor` on its host"},
	TiedToHost:    {stops: AnyMigration | Failover, class: classUnmovable, rank: -1},
	CannotMigrate: {stops: AnyMigration, class: classUnmovable},
	Hung:          {stops: AnyMigration, class: classUnmovable, remedy: "check its storage; `headroom health` names one that hangs"},
	HARule:        {stops: AnyMigration, class: classUnmovable, rank: 1},
	Terraform:     {stops: AnyMigration &^ Return, class: classUnmovable, rank: 1},
	DiskCopy:      {stops: AnyMigration, class: classUnmovable, rank: 1},
	Container:     {stops: AnyMigration, class: classUnmovable, rank: 2},
	LocalDisks:    {stops: AnyMigration | Failover, class: classLocalDisks},
	NoGuard:       {stops: unlessManual, class: classGuard, remedy: `set migration.guard to "paused"`},
	Stalled:       {stops: AnyMigration, class: classBusy, rank: -1, isFoundByAgent: true, remedy: waitRemedy},
	Migrating:     {stops: AnyMigration, class: classBusy, rank: -1, remedy: "wait until that has ended, or use `headroom migrate VM --cancel`"},
	Job:           {stops: AnyMigration, class: classBusy, remedy: waitRemedy},
	Monitor:       {stops: unlessManual, class: classBusy, isBrief: true, remedy: waitRemedy},
	Arrival:       {stops: unlessManual, class: classBusy, isBrief: true, remedy: waitRemedy},
	Prelaunch:     {stops: unlessManual, class: classBusy, remedy: waitRemedy},
	StorageOutage: {stops: AnyMigration, class: classBusy, isFoundByAgent: true, remedy: "repair the storage that `headroom health` names"},
	Unconfirmed:   {stops: AnyMigration, class: classBusy, isFoundByAgent: true, remedy: waitRemedy},
	CopyMemory:    {stops: AnyMigration, class: classBusy, isFoundByAgent: true, remedy: waitRemedy},
	Planned:       {stops: AnyMigration, class: classBusy, remedy: waitRemedy},
	AdviseOnly:    {stops: Manual | Drain | Return, class: classAdviseOnly},
	Held:          {stops: Optional, class: classHeld, remedy: manualRemedy},
	Balancer:      {stops: Optional, class: classHeld, rank: -1, remedy: manualRemedy},
	NoFailover:    {stops: Failover, class: classFailover},
}

// findRow takes a code without a row for one that stops everything.
func (c Code) findRow() *codeRow {
	if row, isKnown := codeTable[c]; isKnown {
		return row
	}
	return codeTable[TiedToHost]
}
