// Package rolling conducts a rolling maintenance from an operator's machine: for each host in turn it checks the
// cluster, drains the host, runs the operator's command, waits for the recovery, and brings the VMs back.
// Begin at Conductor.Run.
//
// The Record on the operator's machine is the only state. It is saved before each step, and every step can be
// repeated, so a run continues after any interruption. Agents only hold a lease, and execute no command.
package rolling

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/rolling/apt"
	"headroom/internal/finding"
	"headroom/internal/shell"
)

// Command is one of the operator's commands, for one host. A nil Command is not run.
type Command func(ctx context.Context, host Target) error

// Target is what a Command is told.
type Target struct {
	Name  string
	Stage api.RollingStage
	// StayingVMs are the names of the VMs that could not leave the host before Options.Before ran.
	StayingVMs []string
}

// Options say what a run does.
type Options struct {
	// Hosts are maintained in this order; empty: all. Skipped hosts are neither maintained nor waited for.
	Hosts, Skipped []string
	// Update runs while the host is empty. Check must succeed before a drain, before Update and before a return.
	// Before runs before the drain, or on a host with HA guests when the drain has moved all that it can.
	// After runs when the drain has ended.
	Update, Check, Before, After Command
	// UsesApt adds the built-in update of builtin.go to those commands.
	UsesApt bool
	// RunAsRoot is apt.Host for the host with a name, and Output gets what its commands print. A run also needs them
	// to undo the changes of an earlier call with UsesApt.
	RunAsRoot func(ctx context.Context, user, host, script string, out io.Writer) error
	Output    io.Writer
	// SSHUser is the user for RunAsRoot; empty: that of the unfinished run, or else root.
	SSHUser string
	// IsNeeded says whether a host needs the maintenance; nil: all do.
	IsNeeded func(ctx context.Context, host Target) (bool, error)
	// Reboots is true if Update may reboot the host. A reboot that the host's agent does not see coming must begin
	// within RebootWait after Update; 0: DefaultRebootWait.
	Reboots    bool
	RebootWait time.Duration
	// Accepted, IgnoresQuorum and IgnoresStorage are those of Overrides.
	Accepted                      []finding.ID
	IgnoresQuorum, IgnoresStorage bool
	// Stop has the names, IDs, vmids or shell patterns of the guests that the run shuts down and starts again if they
	// cannot migrate: see stop.go. That needs RunAsRoot.
	Stop []string
	// AllowedStopped are the names, IDs or shell patterns of VMs that need not run any more.
	AllowedStopped []string
	// IsLocal reports whether a host is the machine that conducts the run; nil: none is.
	IsLocal func(*api.Status) bool
	// Drain has the options of the drains. Its ForS is how long Update and the recovery are expected to take.
	// With its NoReturn, guests stay at their destinations if they can: see settle.go.
	Drain api.DrainRequest
	// Timeout bounds each command, and each wait without progress. No host is begun that would end after Until, unless that is zero.
	Timeout time.Duration
	Until   time.Time
}

// Record is the state of a run. Its JSON form is stored.
type Record struct {
	ID      string       `json:"id"`
	SavedAt time.Time    `json:"saved_at"`
	Hosts   []HostRecord `json:"hosts"`
	// Warnings are the problems that the cluster had before the run.
	Warnings []ProblemKey `json:"warnings,omitempty"`
	// Baseline has the obstacles of all hosts before the run. Until IsBaselineFinal, each verdict adds to it.
	Baseline        Baseline `json:"baseline,omitempty"`
	IsBaselineFinal bool     `json:"baseline_final,omitempty"`
	// LongestUpdate is the longest time from the start of Options.Update until the recovery.
	LongestUpdate time.Duration `json:"longest_update_ns,omitempty"`
	// SSHUser is the latest Options.SSHUser, so that --abort needs no flag.
	SSHUser string `json:"ssh_user,omitempty"`
	// FailoverRisk is that before the run. It is nil unless guests may stay away.
	FailoverRisk *FailoverRisk `json:"failover_risk,omitempty"`
}

// HostRecord is the state of one host.
type HostRecord struct {
	Name  string           `json:"name"`
	ID    string           `json:"id"`
	Stage api.RollingStage `json:"stage"`
	// BootID is the one that it had at UpdatedAt, when Options.Update was started.
	BootID    string    `json:"boot_id,omitempty"`
	UpdatedAt time.Time `json:"updated_at,omitzero"`
	WasAsleep bool      `json:"was_asleep,omitempty"`
	// CephDaemons ran on it before Options.Update, and must run again.
	CephDaemons []string `json:"ceph_daemons,omitempty"`
	// DRBDResources were in sync on it before Options.Update, and must be so again.
	DRBDResources []string `json:"drbd_resources,omitempty"`
	// VMs have run on it during its drain, and must still run somewhere. Staying are the names of those that cannot leave.
	VMs     []VMRecord `json:"vms,omitempty"`
	Staying []string   `json:"staying,omitempty"`
	// Residents replace VMs when the host has ended. They are those whose first host it was.
	Residents []VMRecord `json:"residents,omitempty"`
	// Away says of each VM that has not returned why it has not.
	Away []string `json:"away,omitempty"`
	// Strays have left it by other means than its drain, and were not back when the run went on.
	Strays []VMRecord `json:"strays,omitempty"`
	// Deleted are the IDs of former VMs that their owners have deleted.
	Deleted []string `json:"deleted,omitempty"`
	// Changes are those of the built-in update that it has not undone yet, and Reboot is its decision.
	Changes []apt.Change   `json:"changes,omitempty"`
	Reboot  RebootDecision `json:"reboot,omitempty"`
	// ExpectsNoReboot keeps Options.Reboots for --abort, which takes no other flag.
	ExpectsNoReboot bool `json:"expects_no_reboot,omitempty"`
	// RunsOldCeph is as in apt.Condition, after that update.
	RunsOldCeph bool `json:"runs_old_ceph,omitempty"`
	// SkipsReturns is true if only the guests return that are bound to it. Settled are the IDs of the others.
	SkipsReturns bool     `json:"skips_returns,omitempty"`
	Settled      []string `json:"settled,omitempty"`
	// Stopped are the guests that Options.Stop has yet to restore.
	Stopped []StoppedGuest `json:"stopped,omitempty"`
	// Restarted names those that it has started again. Unwilling were asked to shut down, and still ran at the end.
	Restarted []string       `json:"restarted,omitempty"`
	Unwilling []StoppedGuest `json:"unwilling,omitempty"`

	// hasSettled is true once no reboot of its update is expected any more.
	hasSettled bool
	// reopenedAt is when the run has ended what may have been the maintenance mode of its manager.
	reopenedAt time.Time
	// toStop are those that the latest dry run of its drain has left to Options.Stop.
	toStop []StoppedGuest
}

func (h *HostRecord) target() Target {
	return Target{Name: h.Name, Stage: h.Stage, StayingVMs: h.Staying}
}

func (h *HostRecord) hasEnded() bool { return h.Stage == api.StageDone || h.Stage == api.StageSkipped }

func (h *HostRecord) isUnderWay() bool { return h.Stage != api.StagePending && !h.hasEnded() }

// listResidents returns those of a host's VMs that the run has seen on no other host before.
func (r *Record) listResidents(h *HostRecord) []VMRecord {
	return slices.DeleteFunc(slices.Clone(h.VMs), func(vm VMRecord) bool {
		isEarlier := true
		for _, other := range r.Hosts {
			isEarlier = isEarlier && other.Name != h.Name
			if vm.isAmong(other.Residents) || isEarlier && vm.isAmong(other.VMs) { // a host that was skipped halfway keeps its VMs
				return true
			}
		}
		return false
	})
}

func (r *Record) hasBegun() bool {
	return slices.ContainsFunc(r.Hosts, func(h HostRecord) bool { return h.isUnderWay() || h.Stage == api.StageDone })
}

// reasonPrefix and the ID of a run are the reason of its drains. That tells them from all others.
const reasonPrefix = "rolling maintenance "

func (r *Record) ownsDrain(d *api.Drain) bool { return d.Draining && d.Reason == reasonPrefix+r.ID }

func newID() string { return strings.ToLower(rand.Text()[:8]) }

// Store keeps the Record of one cluster. Only one Conductor at a time may have it.
type Store interface {
	// Load returns nil if no run is unfinished.
	Load() (*Record, error)
	Save(*Record) error
	Delete() error
}

// Cause is why a run has stopped.
type Cause string

// The causes.
const (
	Interrupted   Cause = "interrupted"
	OtherRun      Cause = "other-run"
	Blocked       Cause = "blocked" // a gate or a drain did not clear
	CommandFailed Cause = "command-failed"
	NotRecovered  Cause = "not-recovered"
	LostVM        Cause = "lost-vm"
	WindowClosed  Cause = "window-closed"
)

// StopError says why a run has stopped. It wraps api.ErrConflict, or the error of the context.
type StopError struct {
	Cause Cause
	// Host was being maintained, and IsDrained says whether it may be left drained.
	Host      string
	IsDrained bool
	Reason    string
	// GuestsOff is a sentence about the guests that the run has shut down; empty: they run.
	GuestsOff string
}

func newStop(cause Cause, format string, args ...any) *StopError {
	return &StopError{Cause: cause, Reason: fmt.Sprintf(format, args...)}
}

var remedies = map[Cause]string{
	Interrupted:   "run the same command again to continue",
	OtherRun:      "run the same command again when that has ended; a dead run releases the cluster after a minute",
	Blocked:       "remove that obstacle, and run the same command again",
	CommandFailed: "fix that, and run the same command again, which repeats the step",
	NotRecovered:  "boot or reboot the host, and run the same command again",
	LostVM:        "start each VM, or add --allow-stopped VM; clear its alarms as `headroom health` says; and run the command again",
	WindowClosed:  "run the command again with a later --until to continue",
}

// Error returns the reason with its remedy.
func (e *StopError) Error() string {
	text := e.Reason + "\nTo go on: " + remedies[e.Cause] + "."
	if e.Host != "" {
		text = "stopped at " + e.Host + ": " + text
	}
	if e.GuestsOff != "" {
		text += "\n" + e.GuestsOff
	}
	if e.IsDrained {
		text += fmt.Sprintf("\n%s stays drained. With --skip %s the run goes on without it; with --abort its VMs return, and the run ends.",
			e.Host, shell.Quote(e.Host))
	} else if e.Cause == NotRecovered {
		text += fmt.Sprintf("\nWith --skip %s the run goes on without it.", shell.Quote(e.Host))
	}
	return text
}

// Unwrap returns the class of the error.
func (e *StopError) Unwrap() error {
	if e.Cause == Interrupted {
		return context.Canceled
	}
	return api.ErrConflict
}
