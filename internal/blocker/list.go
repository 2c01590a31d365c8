package blocker

import (
	"cmp"
	"errors"
	"slices"
	"strings"
)

// List has the blockers of one guest, the most important first. Copies of a guest share it, so no method changes it.
type List []Blocker

// Request is a question to the gate.
type Request struct {
	// Cause may be a set. A blocker then counts if it stops any of them.
	Cause Cause
	// WithDisks is the consent to copy local disks. It does not help a failover.
	WithDisks bool
}

// Filter returns the blockers that stop a request. If there are none, the guest may leave.
func (l List) Filter(r Request) List {
	hasDiskConsent := r.WithDisks && r.Cause&Failover == 0

	return l.Keep(func(b Blocker) bool {
		return b.Stops&r.Cause != 0 && !(b.Code == LocalDisks && hasDiskConsent)
	})
}

// Add returns the list with further blockers. It ignores one without a text, and one that the list has already.
func (l List) Add(more ...Blocker) List {
	for _, b := range more {
		if b.Text == "" || slices.Contains(l, b) {
			continue
		}
		l = append(slices.Clip(l), b)
		slices.SortStableFunc(l, compareBlockers)
	}
	return l
}

func compareBlockers(a, b Blocker) int {
	first, second := a.Code.findRow(), b.Code.findRow()
	return cmp.Or(cmp.Compare(first.class, second.class), cmp.Compare(first.rank, second.rank))
}

// Keep returns the blockers that match, or nil.
func (l List) Keep(matches func(Blocker) bool) (kept List) {
	for _, b := range l {
		if matches(b) {
			kept = append(kept, b)
		}
	}
	return kept
}

// KeepCodes returns the blockers with some codes.
func (l List) KeepCodes(codes ...Code) List {
	return l.Keep(func(b Blocker) bool { return slices.Contains(codes, b.Code) })
}

// Without returns the blockers that have none of some codes.
func (l List) Without(codes ...Code) List {
	return l.Keep(func(b Blocker) bool { return !slices.Contains(codes, b.Code) })
}

// KeepLasting returns the blockers that do not end by themselves.
func (l List) KeepLasting() List {
	return l.Keep(func(b Blocker) bool { return !b.IsPassing() })
}

// KeepUnmovable returns the blockers that forbid a migration until somebody changes the guest or consents.
// Local disks and a missing guard are not among them.
func (l List) KeepUnmovable() List { return l.keepClass(classUnmovable) }

// KeepBusy returns the blockers that end with some work on the guest, such as a backup.
func (l List) KeepBusy() List { return l.keepClass(classBusy) }

func (l List) keepClass(c class) List {
	return l.Keep(func(b Blocker) bool { return b.Code.findRow().class == c })
}

// PreventsFailover reports whether the guest could not be restarted on another host.
func (l List) PreventsFailover() bool { return slices.ContainsFunc(l, Blocker.PreventsFailover) }

// WithoutBrief returns the blockers that last longer than some seconds.
func (l List) WithoutBrief() List {
	return l.Keep(func(b Blocker) bool { return !b.IsBrief() })
}

// Find returns the first blocker with a code.
func (l List) Find(code Code) (Blocker, bool) {
	i := slices.IndexFunc(l, func(b Blocker) bool { return b.Code == code })
	if i < 0 {
		return Blocker{}, false
	}
	return l[i], true
}

// Has reports whether a blocker has a code.
func (l List) Has(code Code) bool {
	_, isFound := l.Find(code)
	return isFound
}

// HasPassing reports whether a blocker ends by itself.
func (l List) HasPassing() bool { return slices.ContainsFunc(l, Blocker.IsPassing) }

// Condense returns the blockers that a message names: the first of each class, such as one device and one job.
func (l List) Condense() List {
	return slices.CompactFunc(slices.Clone(l), func(a, b Blocker) bool { return a.Code.findRow().class == b.Code.findRow().class })
}

// FormatFirst returns the most important blocker with its remedy; empty: there is none.
func (l List) FormatFirst() string {
	if len(l) == 0 {
		return ""
	}
	return l[0].String()
}

// Describe completes a sentence that begins with the guest's name; empty: there is no blocker.
func (l List) Describe() string {
	var parts []string
	for _, b := range l.Condense() {
		parts = append(parts, b.Describe())
	}
	return strings.Join(parts, "; ")
}

// ToError returns nil for an empty list.
func (l List) ToError(guestName string) error {
	if len(l) == 0 {
		return nil
	}
	return errors.New(guestName + " " + l.Describe())
}

// LacksOnlyReplica reports whether the guest's disks count as local because its replication does not work.
func (l List) LacksOnlyReplica() bool {
	return l.Has(LocalDisks) && slices.Contains(l, ReplicationOutage)
}
