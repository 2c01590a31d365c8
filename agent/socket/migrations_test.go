package socket

import (
	"testing"

	"headroom/agent/platform"
	"headroom/planner"
)

// TestOperatorsNeedNotWaitForTheNote of a VM's arrival, as the planner must. Both wait
// for a job.
func TestOperatorsNeedNotWaitForTheNote(t *testing.T) {
	vm := planner.VM{Busy: "the recording of its arrival in its metadata"}
	if err := checkMovable(vm, platform.Domain{}); err != nil {
		t.Errorf("an operator must wait: %v", err)
	}
	if err := checkMovable(vm, platform.Domain{Job: platform.JobMonitorCommand}); err != nil {
		t.Errorf("an operator must wait for a command that takes milliseconds: %v", err)
	}
	if err := checkMovable(vm, platform.Domain{Job: "backup"}); err == nil {
		t.Error("an operator may move a VM while its backup runs")
	}
	vm.Unmovable = "pass-through device"
	if err := checkMovable(vm, platform.Domain{}); err == nil {
		t.Error("an operator may move a VM with a pass-through device")
	}
}
