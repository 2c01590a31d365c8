package parity

import (
	"errors"
	"fmt"
	"strings"
)

// Outcome says what happened to a VM. It is zero if headroom has migrated the VM there and back.
type Outcome struct {
	// Refusal is that of headroom's preview. Failure is the error of a migration that the preview has approved.
	Refusal string
	Failure string
	// VirshFailure says why virsh did no better.
	VirshFailure string
	// DeadEnd says why the printed remedy did not overcome a needless refusal.
	DeadEnd string
	// Harm is what was wrong with the guest after headroom's migration.
	Harm string
}

// losesWrites is a VirshFailure that is not tried, because these guests write too little to show it. A test in tests/e2e does.
const losesWrites = "an emulator before QEMU 9.0 loses writes to the guest's memory"

// IsMigrated reports whether headroom migrates the VM by default.
func (o Outcome) IsMigrated() bool { return o.Refusal == "" && o.Failure == "" }

// IsFaulty reports whether the outcome is a harmed guest, a broken preview or a dead end.
func (o Outcome) IsFaulty() bool { return o.Harm != "" || o.Failure != "" || o.DeadEnd != "" }

func (o Outcome) String() string {
	switch {
	case o.Harm != "":
		return o.Harm
	case o.IsMigrated():
		return "migrated"
	case o.Failure != "":
		return "approved, then failed: " + o.Failure
	case o.VirshFailure != "":
		return "refused: " + o.Refusal + ". virsh fails too: " + o.VirshFailure
	case o.DeadEnd != "":
		return "needlessly refused: " + o.Refusal + ". Dead end: " + o.DeadEnd
	}
	return "needlessly refused, and migrated after the printed remedy: " + o.Refusal
}

// CheckOutcome returns an error unless the outcome is the expected one. Where headroom must refuse a VM, virsh must
// fail for a control, and the printed remedy must work for any other case.
func (c *Case) CheckOutcome(o Outcome) error {
	isControl := c.Group() == "control"

	switch {
	case o.VirshFailure == losesWrites:
		return nil
	case o.IsFaulty(), c.refusal == "" && !o.IsMigrated():
		return errors.New(o.String())
	case !strings.Contains(o.Refusal, c.refusal):
		return fmt.Errorf("want a refusal with %q: %s", c.refusal, o)
	case isControl && o.VirshFailure == "":
		return fmt.Errorf("virsh migrates this control: %s", o)
	case !isControl && o.VirshFailure != "":
		return fmt.Errorf("the remedy was not tried: %s", o)
	}
	return nil
}
