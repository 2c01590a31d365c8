package agent

import (
	"testing"
	"time"

	"headroom/planner"
)

func TestConclusionDoesNotUndoTheStartOfItsMigration(t *testing.T) {
	for origin, c := range map[string]struct {
		begin func(*loop)
		end   func(*loop, time.Time, planner.Conclusion, planner.Policy)
	}{
		"decided":  {func(l *loop) { l.proposing = true }, (*loop).endProposing},
		"approved": {func(l *loop) { l.a.pendingAdvice.Add(1) }, (*loop).endPendingAdvice},
	} {
		for _, isReportedFirst := range []bool{false, true} {
			l := &loop{a: &Agent{}, state: planner.State{AskedForRoom: "hv2", Unprobed: []planner.HostID{"hv3"}}}
			round := planner.Round{State: l.state}
			c.begin(l)
			if isReportedFirst {
				l.changeState(planner.State.NoteStarted)
			}
			c.end(l, time.Now(), round.Finish(nil), planner.DefaultPolicy())
			if !isReportedFirst {
				l.changeState(planner.State.NoteStarted)
			}
			if l.state.AskedForRoom != "" || len(l.state.Unprobed) > 0 {
				t.Errorf("%s, start reported first: %t: the search goes on with %+v", origin, isReportedFirst, l.state)
			}
		}
	}
}
