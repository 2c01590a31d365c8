package harm

import (
	"errors"
	"testing"
)

func TestDecisionsAreJudged(t *testing.T) {
	blocked := situation{obstacle: "pinned"}
	breakdown := situation{destroy: killAgents(0)}

	for name, c := range map[string]struct {
		play play
		want error
	}{
		"migrated":             {play{}, nil},
		"refused":              {play{situation: blocked, refusal: "it is pinned"}, nil},
		"not refused":          {play{situation: blocked}, errMissedRefusal},
		"wrong reason":         {play{situation: blocked, refusal: "no memory"}, errUnexplained},
		"late":                 {play{situation: blocked, refusal: "it is pinned", isLate: true}, errLateRefusal},
		"password":             {play{situation: blocked, refusal: "pinned " + password}, errPasswordShown},
		"failed remedy":        {play{advised: "it is pinned", refusal: "it is pinned"}, errNeedlessRefusal},
		"unexpected copy":      {play{isCopyUnexpected: true}, errUnexpectedCopy},
		"aborted":              {play{situation: breakdown, refusal: "the agent restarted", hasBrokenDown: true}, nil},
		"aborted silently":     {play{situation: breakdown, refusal: "no reason", hasBrokenDown: true}, errUnexplained},
		"before its breakdown": {play{situation: breakdown, refusal: "no memory"}, errNeedlessRefusal},
	} {
		if err := c.play.judgeDecision(); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}
