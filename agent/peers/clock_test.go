package peers

import (
	"testing"
	"time"
)

func TestMostPeersMustConfirmAClock(t *testing.T) {
	now := time.Date(2027, 1, 8, 10, 0, 0, 0, time.UTC)
	same := clockAnswer{Now: now.Add(time.Minute), IsSteady: true}
	other := clockAnswer{Now: now.AddDate(-1, 0, 0), IsSteady: true}
	jumped := clockAnswer{Now: now}

	for name, c := range map[string]struct {
		answers []clockAnswer
		asked   int
		want    bool
	}{
		"no peers":         {},
		"the only peer":    {answers: []clockAnswer{same}, asked: 1, want: true},
		"two of three":     {answers: []clockAnswer{same, other, same}, asked: 3, want: true},
		"one of two":       {answers: []clockAnswer{same, other}, asked: 2},
		"only one answers": {answers: []clockAnswer{same}, asked: 3},
		"all have jumped":  {answers: []clockAnswer{jumped, jumped}, asked: 2},
	} {
		if got := isConfirmed(now, c.answers, c.asked); got != c.want {
			t.Errorf("%s: confirmed: %t", name, got)
		}
	}
}
