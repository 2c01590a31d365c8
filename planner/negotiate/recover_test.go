package negotiate_test

import (
	"testing"

	"headroom/planner/negotiate"
)

func TestRestartBeforeTheCopyIsNoFailure(t *testing.T) {
	for state, want := range map[negotiate.SourceState]bool{negotiate.SourceReserving: true, negotiate.SourceMigrating: false} {
		source, _ := negotiate.RecoverSource("A", negotiate.Timing{}, negotiate.SourceRecord{VM: "web", Attempt: 1, State: state})
		if source.Record.Interrupted != want {
			t.Errorf("%s: %+v", state, source.Record)
		}
	}
}
