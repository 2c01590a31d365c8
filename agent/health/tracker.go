package health

import (
	"cmp"
	"math/bits"
	"time"

	"headroom/agent/api"
)

// recurrenceChecks is the longest gap, in checks, after which a problem counts as recurring.
const recurrenceChecks = 120

// maxContinued bounds a tracker whose findings come from a compromised host.
const maxContinued = 8 * maxProblems

// tracker turns the findings of successive checks into problems that begin and end.
type tracker map[problemKey]*trackedProblem

// trackedProblem is pending until it has begun. One that may recur is pending again for some time after its end.
type trackedProblem struct {
	Problem
	hasBegun, hasEnded bool
	// found has a bit for each check in the window that has found it. The lowest is the latest check.
	found uint64
	// absent counts the checks since the last finding, and longestGap is its maximum since the problem first ended.
	absent, longestGap int
}

// adoptProblems adds problems that have begun already.
func (t tracker) adoptProblems(problems []Problem) {
	for _, p := range problems {
		if !t.hasBegun(p.trackingKey()) {
			t[p.trackingKey()] = &trackedProblem{Problem: p, hasBegun: true}
		}
		if !p.IsPartOfIsolation { // its beginning was sent, so its end must be
			t[p.trackingKey()].IsPartOfIsolation = false
		}
	}
}

func (t tracker) hasBegun(key problemKey) bool { return t[key] != nil && t[key].hasBegun }

// applyFindings takes the findings of one check, and returns the problems that have ended.
func (t tracker) applyFindings(findings []Problem) (ended []Problem) {
	for _, known := range t {
		known.advanceWindow()
	}
	var present []Problem
	for _, p := range findings {
		if p.IsUnknown {
			continue
		}
		if !p.IsResolved {
			present = append(present, p)
		} else if known := t[p.trackingKey()]; known != nil {
			known.absent = recurrenceChecks + 1
		}
	}
	for _, p := range normalizeProblems(present) {
		if t[p.trackingKey()] == nil {
			t[p.trackingKey()] = &trackedProblem{Problem: p}
		}
		t[p.trackingKey()].noteFinding(p)
	}
	t.continueProblems(findings)

	var lasting []Problem
	for _, known := range t {
		if known.hasBegun && !known.isDueToEnd() {
			lasting = append(lasting, known.Problem)
		}
	}
	for key, known := range t {
		if known.absent > 0 && known.noteAbsence(lasting) {
			ended = append(ended, known.Problem)
		}
		if known.canBeForgotten() {
			delete(t, key)
		}
	}
	return ended
}

// continueProblems keeps a problem from ending because its state is unknown, or because others have displaced it from the list.
func (t tracker) continueProblems(findings []Problem) {
	if len(t) > maxContinued {
		return
	}
	for _, p := range findings {
		known := t[p.trackingKey()]
		if known != nil && known.hasBegun && known.ClearSince.IsZero() && known.absent <= recurrenceChecks {
			known.absent = 0
		}
	}
}

func (p *trackedProblem) advanceWindow() {
	kind := p.Code.findKind()
	p.absent++
	p.found <<= 1
	p.found &= 1<<max(kind.window, kind.beginDelay+1) - 1
}

func (p *trackedProblem) noteFinding(finding Problem) {
	followsLongGap := p.absent > p.Code.findKind().beginDelay+1
	if !p.hasBegun && (p.found == 0 || followsLongGap) {
		p.Since = cmp.Or(finding.Since, time.Now().UTC())
	}
	if p.hasEnded {
		p.longestGap = max(p.longestGap, p.absent-1)
	}
	p.Host, p.Text, p.Cause, p.IsContradiction = finding.Host, finding.Text, finding.Cause, finding.IsContradiction
	p.Witnesses = finding.Witnesses
	p.absent, p.ClearSince = 0, time.Time{}
	p.found |= 1
	if !p.hasBegun && p.hasLasted() && !finding.IsPremature {
		p.hasBegun, p.IsUnannounced = true, true
		p.IsPartOfIsolation = false
	}
}

func (p *trackedProblem) hasLasted() bool {
	return bits.OnesCount64(p.found) > p.Code.findKind().beginDelay
}

// noteAbsence reports whether the problem ends with this check.
func (p *trackedProblem) noteAbsence(lasting []Problem) bool {
	kind := p.Code.findKind()
	p.ClearSince = cmp.Or(p.ClearSince, time.Now().UTC())
	if kind.window == 0 {
		p.found = 0
	}
	if !p.hasBegun || !p.isDueToEnd() || p.isSupersededBy(lasting) {
		return false
	}
	p.hasBegun, p.hasEnded, p.found = false, true, 0
	return true
}

func (p *trackedProblem) isDueToEnd() bool {
	return p.absent > max(p.Code.findKind().endDelay, min(2*p.longestGap, recurrenceChecks))
}

func (p *trackedProblem) canBeForgotten() bool {
	awaitsRecurrence := p.hasEnded && p.Code.findKind().mayRecur && p.absent <= recurrenceChecks
	return !p.hasBegun && p.found == 0 && !awaitsRecurrence
}

// takeUnannounced returns each problem once, as soon as it has begun and is not silenced.
func (t tracker) takeUnannounced(isSilenced func(Problem) bool) (began []Problem) {
	for _, known := range t {
		if known.hasBegun && known.IsUnannounced && known.absent == 0 && !isSilenced(known.Problem) {
			known.IsUnannounced = false
			began = append(began, known.Problem)
		}
	}
	return began
}

func (t tracker) listBegun() []Problem {
	var out []Problem
	for _, known := range t {
		if known.hasBegun {
			out = append(out, known.Problem)
		}
	}
	return normalizeProblems(out)
}

// doubtFindings is how often a fault that has not begun may be found until the verdict is no longer OK: for about four minutes.
const doubtFindings = 8

// raisesDoubt is false for a fault that begins with the next check, such as a broken rule: it is known, only not listed.
func (p *trackedProblem) raisesDoubt() bool {
	if p.Code.findKind().beginDelay == doubtFindings {
		return false
	}

	return p.absent == 0 && bits.OnesCount64(p.found) >= doubtFindings && p.Code.Severity() != api.SeverityInfo
}

// listHeldBack returns the problems that would have begun if their findings were not premature, and those that soon will.
func (t tracker) listHeldBack() []Problem {
	var out []Problem
	for _, known := range t {
		if !known.hasBegun && (known.hasLasted() || known.raisesDoubt()) {
			out = append(out, known.Problem)
		}
	}
	return normalizeProblems(out)
}
