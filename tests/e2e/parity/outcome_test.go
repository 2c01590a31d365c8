package parity

import "testing"

func TestCheckOutcome(t *testing.T) {
	plain := Case{Name: "disk-ide"}
	transient := Case{Name: "other-transient", refusal: "transient"}
	control := Case{Name: "control-missing-bridge", refusal: "bridge"}

	for _, c := range []struct {
		Case
		outcome    Outcome
		isExpected bool
	}{
		{plain, Outcome{}, true},
		{plain, Outcome{Harm: "rebooted"}, false},
		{plain, Outcome{Failure: "permission"}, false},
		{plain, Outcome{Refusal: "file"}, false},
		{plain, Outcome{Refusal: "file", VirshFailure: "file"}, false},
		{transient, Outcome{Refusal: "it is transient"}, true},
		{transient, Outcome{}, false},
		{transient, Outcome{Refusal: "file"}, false},
		{transient, Outcome{Refusal: "it is transient", DeadEnd: "no command"}, false},
		{transient, Outcome{Refusal: "it is transient", VirshFailure: "timeout"}, false},
		{control, Outcome{Refusal: "no bridge", VirshFailure: "no device"}, true},
		{control, Outcome{Refusal: "no bridge"}, false},
		{control, Outcome{}, false},
	} {
		if err := c.CheckOutcome(c.outcome); (err == nil) != c.isExpected {
			t.Errorf("%s with %#v: %v", c.Name, c.outcome, err)
		}
	}
}
