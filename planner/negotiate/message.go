package negotiate

import (
	"encoding/json"
	"errors"
	"fmt"

	"headroom/planner"
)

// messageVersion is the version of the message format that this package speaks.
const messageVersion = 1

// MaxMessage is the longest message accepted, in bytes.
const MaxMessage = 16 << 10

// ErrMessageVersion says that the peer's agent has another version. Upgrade the older
// of the two.
var ErrMessageVersion = errors.New("unknown message version")

// ErrMessage says that a message cannot be understood and must be ignored.
var ErrMessage = errors.New("malformed message")

// Kind names a message.
type Kind string

// The messages. Each names the VM and the attempt. Each also names the lease, except
// Reserve, and a Refused or Abort before anything was granted.
const (
	Reserve     Kind = "reserve"      // source: reserve a slot for this attempt
	Granted     Kind = "granted"      // destination: the slot is reserved, for TTLMS
	Refused     Kind = "refused"      // destination: no, because of Refusal
	Commit      Kind = "commit"       // source: the copy is the VM now
	Abort       Kind = "abort"        // source: the VM stays here, drop the copy
	Status      Kind = "status"       // source: what is the state of the copy?
	StatusReply Kind = "status_reply" // destination: the copy's state, and the record's
	Ack         Kind = "ack"          // destination: Commit or Abort is done
	// DiskFull asks the source to cancel the copy, because the destination's journal lacks space. It is no event of the
	// state machines.
	DiskFull Kind = "disk_full"
)

// RefusalKind is why a destination refuses. The kinds are fixed, because the source
// acts on them.
type RefusalKind string

// The refusals. The source itself makes RefusedTimeout and RefusedNoGuard.
const (
	RefusedNoRoom       RefusalKind = "no_room"       // the VM does not fit
	RefusedBusy         RefusalKind = "busy"          // too many VMs come in, or this one is leaving
	RefusedDraining     RefusalKind = "draining"      // the host is being drained
	RefusedIncomplete   RefusalKind = "incomplete"    // the host lacks data to decide
	RefusedConstraint   RefusalKind = "constraint"    // CPU model, storage pool, network, affinity
	RefusedDisabled     RefusalKind = "disabled"      // the host takes no VMs now
	RefusedFull         RefusalKind = "full"          // no room for another record
	RefusedPresent      RefusalKind = "present"       // the VM is there already
	RefusedStale        RefusalKind = "stale"         // a later attempt is known
	RefusedUnknownToken RefusalKind = "unknown_token" // Commit for an unknown lease
	RefusedCopyMissing  RefusalKind = "copy_missing"  // Commit, but there is no copy
	RefusedCopyRunning  RefusalKind = "copy_running"  // Abort, but the copy runs
	RefusedTimeout      RefusalKind = "timeout"       // the destination did not answer
	RefusedNoGuard      RefusalKind = "no_guard"      // GuardPlain without an operator's order
)

var refusalKinds = map[RefusalKind]bool{
	RefusedNoRoom: true, RefusedBusy: true, RefusedDraining: true,
	RefusedIncomplete: true, RefusedConstraint: true, RefusedDisabled: true,
	RefusedFull: true, RefusedPresent: true, RefusedStale: true,
	RefusedUnknownToken: true, RefusedCopyMissing: true,
	RefusedCopyRunning: true, RefusedTimeout: true, RefusedNoGuard: true,
}

// Valid reports whether k is one of the kinds.
func (k RefusalKind) Valid() bool { return refusalKinds[k] }

// Refusal is one reason against a migration.
type Refusal struct {
	Kind         RefusalKind     `json:"kind"`
	Text         string          `json:"text,omitempty"`           // for people
	RetryAfterMS int64           `json:"retry_after_ms,omitempty"` // when to ask again; 0: not known
	KnownAttempt planner.Attempt `json:"known_attempt,omitempty"`  // with RefusedStale: the attempt to exceed
}

// CopyState is the state of the VM's copy at the destination.
type CopyState string

// The states of a copy.
const (
	CopyNone     CopyState = "none"     // no process
	CopyIncoming CopyState = "incoming" // its memory is still arriving
	CopyPaused   CopyState = "paused"   // complete, and paused
	CopyRunning  CopyState = "running"  // complete, and its CPUs run
	CopyUnknown  CopyState = "unknown"  // libvirt does not answer
)

// Valid reports whether c is one of the states.
func (c CopyState) Valid() bool {
	switch c {
	case CopyNone, CopyIncoming, CopyPaused, CopyRunning, CopyUnknown:
		return true
	}
	return false
}

// Message is sent from one agent to another over a channel that authenticates the
// sender. Which fields are set depends on the kind.
type Message struct {
	Version   int             `json:"version"`
	Kind      Kind            `json:"kind"`
	VM        planner.VMID    `json:"vm"`
	Attempt   planner.Attempt `json:"attempt"`
	Lease     planner.LeaseID `json:"lease,omitempty"`
	Guard     Guard           `json:"guard,omitempty"`     // Reserve
	Need      *Need           `json:"need,omitempty"`      // Reserve
	Suspended bool            `json:"suspended,omitempty"` // Commit: the copy is to stay paused
	Standby   bool            `json:"standby,omitempty"`   // Granted: the VM is defined there already
	TTLMS     int64           `json:"ttl_ms,omitempty"`    // Granted: when the lease expires
	Refusal   *Refusal        `json:"refusal,omitempty"`   // Refused
	Copy      CopyState       `json:"copy,omitempty"`      // StatusReply
	Record    DestState       `json:"record,omitempty"`    // StatusReply: "" when no record is known
	NeverRan  bool            `json:"never_ran,omitempty"` // StatusReply: the copy was watched all the time, and never ran
}

// Encode returns the message as JSON.
func (m Message) Encode() ([]byte, error) {
	m.Version = messageVersion
	if err := m.validate(); err != nil {
		return nil, err
	}
	return json.Marshal(m)
}

// DecodeMessage reads a message from a peer. The error wraps ErrMessageVersion or
// ErrMessage. Unknown fields are ignored, because a later agent may add some.
func DecodeMessage(b []byte) (Message, error) {
	if len(b) > MaxMessage {
		return Message{}, fmt.Errorf("%w: %d bytes, at most %d are read", ErrMessage, len(b), MaxMessage)
	}
	var m Message
	if err := checkVersion(b, messageVersion, ErrMessageVersion, ErrMessage); err != nil {
		return Message{}, err
	}
	if err := json.Unmarshal(b, &m); err != nil {
		return Message{}, fmt.Errorf("%w: %w", ErrMessage, err)
	}
	if err := m.validate(); err != nil {
		return Message{}, err
	}
	return m, nil
}

// checkVersion reads the version alone, so that a later format is not taken for a
// damaged message when other fields have changed their type.
func checkVersion(b []byte, want int, wrongVersion, malformed error) error {
	var v struct {
		Version int `json:"version"`
	}
	if err := json.Unmarshal(b, &v); err != nil {
		return fmt.Errorf("%w: %w", malformed, err)
	}
	if v.Version != want {
		return fmt.Errorf("%w: %d, this agent knows %d", wrongVersion, v.Version, want)
	}
	return nil
}

func (m Message) validate() error {
	if m.VM == "" || m.Attempt == 0 {
		return fmt.Errorf("%w: %s without VM or attempt", ErrMessage, m.Kind)
	}
	var ok bool
	switch m.Kind {
	case Reserve:
		ok = m.Guard.Valid() && m.Need != nil && isValidAmount(m.Need.Cores) && isValidAmount(m.Need.MemoryMiB)
	case Granted:
		ok = m.Lease != "" && m.TTLMS > 0
	case Refused:
		ok = m.Refusal != nil && m.Refusal.Kind.Valid() && m.Refusal.RetryAfterMS >= 0
	case Commit, Status, Ack, DiskFull:
		ok = m.Lease != "" || m.Kind == Ack
	case Abort:
		ok = true
	case StatusReply:
		ok = m.Lease != "" && m.Copy.Valid() && (m.Record == "" || m.Record.valid())
	default:
		return fmt.Errorf("%w: kind %q", ErrMessage, m.Kind)
	}
	if !ok {
		return fmt.Errorf("%w: %s lacks a field or has a bad one", ErrMessage, m.Kind)
	}
	return nil
}

// isValidAmount reports whether x can be an amount of CPU or memory.
func isValidAmount(x float64) bool { return x >= 0 && x < 1e12 }
