package harm

import (
	"errors"
	"fmt"
	"strings"
)

// The ways in which a decision can be wrong.
var (
	errMissedRefusal   = errors.New("the VM has migrated although it had to stay")
	errNeedlessRefusal = errors.New("the refusal is needless")
	errUnexplained     = errors.New("the refusal does not give its reason")
	errLateRefusal     = errors.New("doctor has approved a migration that was refused or has failed")
	errUnexpectedCopy  = errors.New("the copy was not as expected")
	errPasswordShown   = errors.New("a refusal shows the password")
)

// judgeDecision returns an error unless the VM has migrated or stayed as the situation demands.
func (p *play) judgeDecision() error {
	errs := []error{p.judgeRefusal()}

	if p.isLate {
		errs = append(errs, errLateRefusal)
	}

	if p.isCopyUnexpected {
		errs = append(errs, fmt.Errorf("%w: this has never held: %s", errUnexpectedCopy, p.wantInCopy))
	}

	if hasPassword(p.advised + p.refusal) {
		errs = append(errs, errPasswordShown)
	}

	return errors.Join(errs...)
}

func (p *play) judgeRefusal() error {
	switch {
	case p.refusal == "" && p.obstacle != "":
		return fmt.Errorf("%w: want a reason with %q", errMissedRefusal, p.obstacle)
	case p.refusal == "":
		return nil
	case p.obstacle == "" && !p.hasBrokenDown:
		return errNeedlessRefusal
	case !strings.Contains(p.refusal, p.obstacle), p.refusal == "no reason":
		return fmt.Errorf("%w: want one with %q", errUnexplained, p.obstacle)
	}

	return nil
}

func (p *play) describeOutcome() string {
	outcome := "migrated"
	if p.refusal != "" {
		outcome = "stayed: " + p.refusal
	}

	if p.advised != "" {
		return "stayed: " + p.advised + ". After the remedy it " + outcome
	}

	return outcome
}
