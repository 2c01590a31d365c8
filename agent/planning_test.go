package agent

import (
	"testing"
	"time"

	"headroom/planner"
)

func TestConclusionDoesNotUndoTheStartOfItsMigration(t *testing.T) {
	for _, isReportedFirst := range []bool{false, true} {
		l := &loop{proposing: true, state: planner.State{AskedForRoom: "hv2", Unprobed: []planner.HostID{"hv3"}}}
		round := planner.Round{State: l.state}
		if isReportedFirst {
			l.changeState(planner.State.NoteStarted)
		}
		l.endProposing(time.Now(), round.Finish(nil), planner.DefaultPolicy())
		if !isReportedFirst {
			l.changeState(planner.State.NoteStarted)
		}
		if l.state.AskedForRoom != "" || len(l.state.Unprobed) > 0 {
			t.Errorf("start reported first: %t: the search goes on with %+v", isReportedFirst, l.state)
		}
	}
}
