package blocker

import (
	"cmp"
	"fmt"
	"strings"
)

// Cause is why a guest is to leave its host. Several can be combined into a set.
type Cause uint8

// The causes. planner.Cause divides Optional further.
const (
	Manual   Cause = 1 << iota // an operator migrates this guest, or approves a step of a plan
	Drain                      // an operator empties the host
	Return                     // the guest goes back after a drain
	Follow                     // it follows another guest of its affinity group
	Optional                   // any other decision of the planner
	Failover                   // its host has failed, and it is restarted on another one

	// AnyMigration has all causes but Failover.
	AnyMigration = Manual | Drain | Return | Follow | Optional
)

var causeNames = []string{"manual", "drain", "return", "follow", "optional"}

// ListMigrations names the causes in a set, without Failover.
func (c Cause) ListMigrations() []string {
	names := []string{}
	for i, name := range causeNames {
		if c&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return names
}

// Blocker is one reason why a guest stays. Make it with New.
type Blocker struct {
	Code Code `json:"code"`
	// Text states the fact. For a passing blocker it names what has to end, such as "its lock backup".
	Text string `json:"text"`
	// Remedy says what to do about this guest; empty: the general remedy of the code applies.
	Remedy string `json:"remedy,omitempty"`
	// Stops has the causes that the guest cannot leave for.
	Stops Cause `json:"stops"`
	// IsEditable is true if an edit of the guest's rules or CD drives ends it. That also works after its host has failed.
	IsEditable bool `json:"-"`
}

// New returns a blocker that stops the causes of its code.
func New(code Code, text string) Blocker {
	return Blocker{Code: code, Text: text, Stops: code.findRow().stops}
}

// Newf is New with a formatted text.
func Newf(code Code, format string, args ...any) Blocker {
	return New(code, fmt.Sprintf(format, args...))
}

// NewNoGuard returns the blocker of a VM without a guard.
func NewNoGuard() Blocker {
	return New(NoGuard, "has no guard that keeps it from running on two hosts")
}

// WithRemedy returns the blocker with a remedy for its guest.
func (b Blocker) WithRemedy(remedy string) Blocker {
	b.Remedy = remedy
	return b
}

// AsEditable returns the blocker with IsEditable set.
func (b Blocker) AsEditable() Blocker {
	b.IsEditable = true
	return b
}

// FindRemedy returns its own remedy, or else that of its code.
func (b Blocker) FindRemedy() string { return cmp.Or(b.Remedy, b.Code.findRow().remedy) }

// PreventsFailover reports whether the guest could not be restarted on another host either.
func (b Blocker) PreventsFailover() bool { return b.Stops&Failover != 0 }

// IsPassing reports whether the blocker ends by itself.
func (b Blocker) IsPassing() bool {
	return b.Code.findRow().class == classBusy || b.Code == Held
}

// IsBrief reports whether it ends within seconds.
func (b Blocker) IsBrief() bool { return b.Code.findRow().isBrief }

// IsFoundByAgent reports whether it follows from the state of the host, so that a driver's description of the guest lacks it.
func (b Blocker) IsFoundByAgent() bool { return b.Code.findRow().isFoundByAgent }

// String returns the text with its own remedy.
func (b Blocker) String() string {
	switch {
	case b.Remedy == "":
		return b.Text
	case strings.Contains(b.Text, ": "):
		return b.Text + "; " + b.Remedy
	}
	return b.Text + ": " + b.Remedy
}

// Describe completes a sentence that begins with the guest's name.
func (b Blocker) Describe() string {
	switch {
	case b.IsPassing():
		return "waits until this ends: " + b.String()
	case b.Code == NoGuard:
		return b.String()
	case b.Code == Balancer:
		return "is left to HA: " + b.String()
	}
	return "cannot be migrated: " + b.String()
}

// ReplicationOutage is that of a guest none of whose replicas is recent.
var ReplicationOutage = New(Held, "an outage of its replication")
