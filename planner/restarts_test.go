package planner

import (
	"testing"
	"time"
)

func TestFailedRestartIsRememberedUntilASuccess(t *testing.T) {
	failedAt := time.Unix(1e9, 0)
	result := MigrationResult{At: failedAt, VM: "dns", To: "b", Method: MethodRestart}
	learned := Learned{}.Note(result).Forget(failedAt.Add(30 * 24 * time.Hour))
	if learned.RestartRefusals("dns", failedAt.Add(-time.Second)) == nil {
		t.Error("the same command restarts the container again")
	}
	if learned.RestartRefusals("dns", failedAt.Add(time.Second)) != nil || learned.RestartRefusals("web", time.Time{}) != nil {
		t.Error("a new command or another guest is refused")
	}
	result.OK = true
	if left := learned.Note(result).FailedRestarts; len(left) > 0 {
		t.Errorf("after a success: %+v", left)
	}
}
