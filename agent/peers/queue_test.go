package peers

import (
	"fmt"
	"testing"
	"time"

	"headroom/planner"
)

// askForTurn reports whether a waiting host gets an offer in some second.
func askForTurn(q *reliefQueue, from planner.HostID, second int64, refusals ...planner.Refusal) bool {
	need := planner.Need{From: from, ReliefConcurrency: 1, AwaitedHost: "self"}
	return len(q.checkTurn(&need, &planner.Offer{Host: "self", Refusals: refusals}, time.Unix(second, 0)))+len(refusals) == 0
}

func newQueueOf(hosts ...planner.HostID) *reliefQueue {
	q := new(reliefQueue)
	for _, id := range hosts {
		askForTurn(q, id, 0, planner.Refusal{Kind: planner.RefuseConcurrency})
	}
	return q
}

func TestWaitingHostsTakeTurns(t *testing.T) {
	q := newQueueOf("a", "b")
	if askForTurn(q, "b", 1) || !askForTurn(q, "a", 1) {
		t.Error("a has waited longer, and is not first")
	}
	q.endTurn("a")
	if askForTurn(q, "a", 2) || !askForTurn(q, "b", 2) {
		t.Error("a has had its turn, and b is not next")
	}
	if refusals := q.checkTurn(&planner.Need{From: "older"}, &planner.Offer{Host: "self"}, time.Unix(2, 0)); refusals != nil {
		t.Errorf("an older agent cannot queue, and is refused: %v", refusals)
	}
}

func TestUnusedTurnExpires(t *testing.T) {
	for _, keepsAsking := range []bool{false, true} {
		q := newQueueOf("a", "b")
		hasOffer := false
		for second := range int64(5) {
			if keepsAsking {
				askForTurn(q, "a", second)
			}
			hasOffer = askForTurn(q, "b", second)
		}
		if !hasOffer {
			t.Errorf("a takes no lease and blocks b; it keeps asking: %t", keepsAsking)
		}
	}
}

func TestNewProbeReplacesTheOldestOfItsHost(t *testing.T) {
	needs := newProbedNeeds()
	for i := range 2 * maxHostProbes {
		vm, now := planner.VMID(fmt.Sprint(i)), time.UnixMilli(int64(i))
		needs.addProbe(planner.Need{VM: vm, From: "a"}, now)
		if _, ok := needs.findProbe(vm, "a", now); !ok || len(needs.probes) > maxHostProbes {
			t.Fatalf("probe %d is kept: %t, among %d", i, ok, len(needs.probes))
		}
	}
}
