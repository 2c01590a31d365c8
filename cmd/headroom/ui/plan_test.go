package ui

import (
	"testing"

	"headroom/agent/api"
)

func TestApprovalQuestionNamesADiskCopy(t *testing.T) {
	for copiesDisks, want := range map[bool]string{false: "db", true: "db (copies local disks)"} {
		step := api.PlanMove{VMs: []api.PlanName{{Name: "db"}}, CopiesDisks: copiesDisks}
		if got := describeStepGuests(step); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
