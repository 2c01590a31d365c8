package analysis

import (
	"slices"
	"time"
)

// maxAbsences is how many a catalogEntry tells apart.
const maxAbsences = 16

// absence is a period in which a VM had migrated away from this host.
type absence struct {
	From  time.Time `json:"from"`
	Until time.Time `json:"until"`
}

// addAbsence notes that the VM is back. The oldest absences are joined.
func (e *catalogEntry) addAbsence(now time.Time) {
	all := append(slices.Clone(e.Absences), absence{From: e.LastSeen, Until: now})
	if len(all) > maxAbsences {
		all[1].From = all[0].From
		all = all[1:]
	}

	e.Absences = all
}

// sumTimeHere returns for how much of a period the VM belonged to this host.
func (e *catalogEntry) sumTimeHere(from time.Time, lasts time.Duration) time.Duration {
	findOverlap := func(first, last time.Time) time.Duration {
		return max(0, min(lasts, max(0, last.Sub(from)))-max(0, first.Sub(from)))
	}

	here := findOverlap(e.FirstSeen, e.LastSeen)
	for _, a := range e.Absences {
		here -= findOverlap(a.From, a.Until)
	}

	return max(0, here)
}

// wasHereAt reports whether the VM belonged to this host at a time.
func (e *catalogEntry) wasHereAt(at time.Time) bool { return e.sumTimeHere(at, time.Second) > 0 }
