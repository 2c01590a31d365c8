package health

import "testing"

func TestPeerEndsOnlyItsOwnProblemsThatEndWithAnEvent(t *testing.T) {
	listed := []Problem{
		{Code: ApprovalWaiting, HostID: "hv2", Text: "web waits"},
		{Code: ApprovalWaiting, HostID: "hv2", Text: "db waits"},
		{Code: ApprovalWaiting, HostID: "hv3", Text: "web waits"},
		{Code: HostUnreachable, HostID: "hv2", Text: "it is gone"},
	}

	var m Monitor

	m.acceptEndings("hv2", []Problem{listed[2], listed[3]})
	m.endings.markEnded(listed)

	for i, p := range listed {
		if hasEnded := !p.ClearSince.IsZero(); hasEnded != (i == 0) {
			t.Errorf("%+v has ended: %v", p, hasEnded)
		}
	}
}
