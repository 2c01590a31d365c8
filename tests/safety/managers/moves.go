package managers

import (
	"errors"
	"fmt"
	"time"
)

// move is what was seen of one migration on Incus.
type move struct {
	fault fault

	outcome, reason string
	took            time.Duration
	// requests is how often the agents have asked Incus for the migration.
	requests int
	// isFaultInTime is false if the migration had ended before the daemon was killed.
	isFaultInTime  bool
	hasLeakedLease bool
	// isLost: the guest has stopped counting. isCold: it has begun again at 0.
	isLost, isCold bool
	// lossCause is nil if Incus itself says that the guest does not run.
	lossCause error
	leftover  *leftover
}

// leftover is a QEMU of the guest on the member where the guest does not run.
type leftover struct {
	hasAlarm bool
	// isCleared is true once the guide's commands have run. isGuestHarmed is about the time after that.
	isCleared, isGuestHarmed bool
}

func (m *move) hasMoved() bool { return m.outcome == "moved" }

// judgeMove returns an error for each promise of the guide that the move has broken.
func (m *move) judgeMove() error {
	var failures []error
	failIf := func(isBroken bool, text string) {
		if isBroken {
			failures = append(failures, errors.New(text))
		}
	}
	failIf(m.isLost, fmt.Sprintf("the guest is lost: %v", m.lossCause))
	failIf(m.isCold, "the guest was restarted")
	failIf(m.requests > 1, "the migration was requested more than once")
	failIf(m.hasLeakedLease, "a lease is left")
	failIf(m.fault.daemon != "" && !m.isFaultInTime, "the daemon was killed only after the migration")

	// Only the death of incusd may abort a migration, or leave a process.
	isIncusIntact := m.fault.daemon != "incus"
	failIf(isIncusIntact && !m.hasMoved(), fmt.Sprintf("the outcome is %s: %s", m.outcome, m.reason))
	if m.leftover != nil {
		failIf(isIncusIntact, "a QEMU is left")
		failIf(!m.leftover.hasAlarm, "no alarm names the QEMU that is left")
		failIf(m.leftover.isGuestHarmed, "the guide's commands for the QEMU that is left have stopped the guest")
	}
	return errors.Join(failures...)
}

func (l *leftover) String() string {
	if l == nil {
		return "nothing"
	}

	text := "a QEMU, WITHOUT an alarm; "
	if l.hasAlarm {
		text = "a QEMU, with an alarm; "
	}

	switch {
	case !l.isCleared:
		return text + "not cleared"
	case l.isGuestHarmed:
		return text + "cleared, and THE GUEST DOES NOT COUNT ON"
	}
	return text + "cleared, and the guest keeps running"
}
