// Package longterm summarises what the last week of the running guests does not show: the hours in which a guest usually
// runs, and its CPU demand of earlier months. Optional migrations and new VMs must fit beside both.
//
// The package is pure. Its types check themselves when they are decoded, because they come from other hosts.
package longterm

import (
	"encoding/base64"
	"errors"
	"time"
)

const (
	// SlotLength is the resolution of Hours.
	SlotLength = 15 * time.Minute
	day        = 24 * time.Hour
	// Week is the period of Hours.
	Week      = 7 * day
	daySlots  = int(day / SlotLength)
	weekSlots = int(Week / SlotLength)

	// HoursWindow is the history from which Hours are learned. That much travels with a VM.
	HoursWindow = 3 * Week
	// usualDays is on how many days a guest must have been on, or off, at a time of day.
	usualDays = 3
	// longBreak is an absence that counts even if it was the only one. A single shorter one may have been an outage.
	longBreak = 4 * time.Hour
	// LapsesAfter is for how long a guest may be off and keep its place. It covers one that runs once a week.
	LapsesAfter = Week + day
)

// Hours is a set of the slots of a week, in UTC.
type Hours [weekSlots / 8]byte

func findSlot(at time.Time) int {
	slot := int(at.Unix() / int64(SlotLength/time.Second) % int64(weekSlots))
	return (slot + weekSlots) % weekSlots
}

func (h *Hours) hasSlot(slot int) bool { return h[slot/8]&(1<<(slot%8)) != 0 }
func (h *Hours) addSlot(slot int)      { h[slot/8] |= 1 << (slot % 8) }

// Add adds other hours.
func (h *Hours) Add(other *Hours) {
	for i := range h {
		h[i] |= other[i]
	}
}

// Covers reports whether a time is among the hours. nil stands for all hours.
func (h *Hours) Covers(at time.Time) bool { return h == nil || h.hasSlot(findSlot(at)) }

// Overlaps reports whether both have an hour in common. nil stands for all hours.
func (h *Hours) Overlaps(other *Hours) bool {
	if h == nil || other == nil {
		return true
	}

	for i := range h {
		if h[i]&other[i] != 0 {
			return true
		}
	}

	return false
}

// FindFirst returns the first of the hours within a period, and false if there is none.
func (h *Hours) FindFirst(from time.Time, lasts time.Duration) (time.Time, bool) {
	for at := range iterateSlots(from, lasts) {
		if h.Covers(at) {
			return at, true
		}
	}
	return time.Time{}, false
}

// iterateSlots yields from, and then the start of each further slot of a period, for at most a week.
func iterateSlots(from time.Time, lasts time.Duration) func(yield func(time.Time) bool) {
	return func(yield func(time.Time) bool) {
		until := from.Add(min(lasts, Week))
		at := from
		for at.Before(until) && yield(at) {
			at = at.Truncate(SlotLength).Add(SlotLength)
		}
	}
}

// MarshalText encodes the hours in base64.
func (h Hours) MarshalText() ([]byte, error) { return base64.StdEncoding.AppendEncode(nil, h[:]), nil }

// UnmarshalText is the inverse of MarshalText.
func (h *Hours) UnmarshalText(text []byte) error {
	decoded, err := base64.StdEncoding.AppendDecode(nil, text)
	if err != nil || len(decoded) != len(h) {
		return errors.New("the usual hours of a guest are malformed")
	}
	copy(h[:], decoded)
	return nil
}

// Sample is the mean CPU demand of a guest in an interval in which it ran.
type Sample struct {
	At    time.Time
	Cores float64
}

// Habit says when a guest is expected to run. Without evidence, a guest is expected to stay as it is.
type Habit struct {
	// IfOff are the hours in which it is expected to be back. It is nil unless the guest has been off and come back.
	IfOff *Hours
	// IfRunning are the hours in which it is expected to stay on; nil: all.
	IfRunning *Hours
}

// attendance counts the slots in which a guest was on and off.
type attendance struct {
	daysOn, daysOff [daySlots]int
	ran, observed   Hours
}

// LearnHabit takes samples of some length, the oldest first. The hours follow the local time of now across a change of
// daylight saving time.
func LearnHabit(samples []Sample, length time.Duration, unmeasured Periods, now time.Time) Habit {
	breaks := listBreaks(samples, length, unmeasured, now)
	seen := countAttendance(samples, length, breaks, now)

	var ifOff, ifRunning Hours
	hasBreak := false
	for slot := range weekSlots {
		isOftenOn, isOftenOff := seen.daysOn[slot%daySlots] >= usualDays, seen.daysOff[slot%daySlots] >= usualDays
		isUnobserved := !seen.observed.hasSlot(slot) // a weekday that a short history lacks is like the others
		isExpected := isOftenOn && (seen.ran.hasSlot(slot) || isUnobserved)
		if isExpected {
			ifOff.addSlot(slot)
		}
		if isExpected || seen.ran.hasSlot(slot) || !isOftenOff {
			ifRunning.addSlot(slot)
		} else {
			hasBreak = true
		}
	}

	var habit Habit
	if ifOff != (Hours{}) && hasComeBack(breaks[:len(breaks)-1], now) {
		habit.IfOff = &ifOff
	}
	if hasBreak {
		habit.IfRunning = &ifRunning
	}
	return habit
}

// hasComeBack reports whether a guest has run again after a long break, or after several short ones. A guest that
// always ran until somebody shut it down is not expected back.
func hasComeBack(ended []Period, now time.Time) bool {
	count := 0
	for _, p := range ended {
		lasted := p.Until.Sub(p.From)
		if now.Sub(p.Until) > HoursWindow || lasted < SlotLength {
			continue
		}

		count++
		if lasted >= longBreak || count >= usualDays {
			return true
		}
	}
	return false
}

// countAttendance counts a slot as on if the guest ran for more than half of it. So a guest that stops at 19:00 and one
// that starts then share none. A slot in which it was mostly not measured does not count.
func countAttendance(samples []Sample, length time.Duration, breaks []Period, now time.Time) (seen attendance) {
	from := now.Add(-HoursWindow)
	ranFor := map[int64]time.Duration{}
	first := now
	for _, s := range samples {
		for at := s.At; !s.At.Before(from) && at.Before(s.At.Add(length)); at = at.Add(SlotLength) {
			ranFor[at.Truncate(SlotLength).Unix()] += min(length, SlotLength)
		}
		if s.At.Before(first) {
			first = s.At
		}
	}
	if first.After(from) {
		from = first
	}

	offFor := map[int64]time.Duration{}
	for _, p := range breaks {
		for at := findLater(p.From, from); at.Before(p.Until); at = at.Truncate(SlotLength).Add(SlotLength) {
			slot := at.Truncate(SlotLength)
			offFor[slot.Unix()] += findEarlier(p.Until, slot.Add(SlotLength)).Sub(at)
		}
	}

	_, presentOffset := now.Zone()
	for at := from.Truncate(SlotLength); at.Add(SlotLength).Before(now); at = at.Add(SlotLength) {
		_, offset := at.In(now.Location()).Zone()
		slot := findSlot(at.Add(time.Duration(offset-presentOffset) * time.Second))
		switch {
		case ranFor[at.Unix()] > SlotLength/2:
			seen.observed.addSlot(slot)
			seen.ran.addSlot(slot)
			seen.daysOn[slot%daySlots]++
		case offFor[at.Unix()] >= SlotLength/2:
			seen.observed.addSlot(slot)
			seen.daysOff[slot%daySlots]++
		}
	}
	return seen
}
