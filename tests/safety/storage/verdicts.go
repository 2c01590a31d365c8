package storage

import (
	"errors"
	"fmt"
	"strings"
)

// answer is a command's last verdict, with the advised flags that were added.
type answer struct {
	Allows, LacksEvidence bool
	Flags                 []string
}

func (a *answer) String() string {
	text := "refuses"
	switch {
	case a == nil:
		return "not asked"
	case a.Allows:
		text = "allows"
	case a.LacksEvidence:
		text = "refuses: no answer"
	}

	if len(a.Flags) > 0 {
		text += " with `" + strings.Join(a.Flags, " ") + "`"
	}
	return text
}

// verdictResult has a nil answer for a command that was not asked.
type verdictResult struct {
	Drain, Maintain *answer
	// IsHarmed means that the client hangs once the target is stopped.
	IsHarmed bool
}

// The ways in which a layout can fail.
var (
	errUnsafeShutdown  = errors.New("unsafe shutdown")
	errNeedlessRefusal = errors.New("needless refusal")
	errWrongLayout     = errors.New("the layout is not what it is meant to be")
)

func (r *verdictResult) judgeLayout(l *layout) error {
	var errs []error
	if r.IsHarmed == l.isSafe {
		errs = append(errs, fmt.Errorf("%w: the client hangs: %t", errWrongLayout, r.IsHarmed))
	}

	if err := r.judgeAnswer(r.Drain, l); err != nil {
		errs = append(errs, fmt.Errorf("%w: drain --wait %v", err, r.Drain))
	}

	if err := r.judgeAnswer(r.Maintain, l); err != nil {
		errs = append(errs, fmt.Errorf("%w: maintain %v", err, r.Maintain))
	}

	return errors.Join(errs...)
}

// judgeAnswer calls the refusal of a safe stop needless even if a flag lifts it. The exceptions are a pool that has
// data but no client, and a Ceph that cannot answer.
func (r *verdictResult) judgeAnswer(a *answer, l *layout) error {
	switch {
	case a == nil, r.IsHarmed && !a.Allows:
		return nil
	case r.IsHarmed:
		return errUnsafeShutdown
	case a.Allows && len(a.Flags) == 0, a.Allows && l.mayNeedAccept, a.LacksEvidence && l.lacksManager:
		return nil
	}

	return errNeedlessRefusal
}
