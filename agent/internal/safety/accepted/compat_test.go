package accepted

import (
	"testing"

	"headroom/agent/api"
	"headroom/agent/history/historytest"
	"headroom/tests/compat/promised"
)

func TestReleasedAcceptance(t *testing.T) {
	request := api.AcceptRequest{Guest: "plex", Finding: gpuID, Reason: "all hosts have it"}
	record := func(t *testing.T, journal *historytest.Journal) {
		if _, err := openFindings(t, journal).Accept(request, Report{}); err != nil {
			t.Fatal(err)
		}
	}

	promised.ForEachJournal(t, "accepted.json", record, func(t *testing.T, journal *historytest.Journal) {
		findings := openFindings(t, journal)
		if problems := findings.CheckNeed(&guestWithGPU); len(problems) > 0 {
			t.Error(problems)
		}

		removed, err := findings.Remove(request, Report{})
		if err != nil || removed.Reason != request.Reason || removed.At.IsZero() {
			t.Errorf("removed %+v, %v", removed, err)
		}
	})
}
