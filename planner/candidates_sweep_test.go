package planner

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

// searchAffinityPeer plays an hour of a host among 100, one of whose VMs must run beside db. It returns
// when the search found h57, or an hour, and how many hosts it probed.
func searchAffinityPeer(seed uint64, isPeerRunning bool) (took time.Duration, probes int) {
	var ids []HostID
	for i := range 100 {
		ids = append(ids, HostID(fmt.Sprint("h", i)))
	}
	w := site(ids...)
	w.rng = rand.New(rand.NewPCG(seed, 1))
	w.put("h0", "app", 1, 2).Policy.Affinity = []string{"db"}
	if isPeerRunning {
		w.put("h57", "db", 1, 2)
	}
	peers := w.peers("h0")
	var state State
	for ; w.now.Sub(epoch) < time.Hour; w.now = w.now.Add(10 * time.Second) {
		round := BeginRound(w.now, *w.hosts["h0"], peers, state, w.policy, w.rng)
		probes += len(round.Decision.Candidates)
		conclusion := round.Finish(w.probe)
		state = round.State.NoteConclusion(w.now, conclusion, w.policy)
		if conclusion.Decision.To == "h57" {
			break
		}
	}
	return w.now.Sub(epoch), probes
}

func TestSweepFindsTheAffinityPeerAmong100Hosts(t *testing.T) {
	for seed := range uint64(9) {
		if took, _ := searchAffinityPeer(seed, true); took > 6*time.Minute {
			t.Errorf("seed %d: the search took %s", seed, took)
		}
	}
}

func TestFailedSweepIsNotRepeatedAtOnce(t *testing.T) {
	if _, probes := searchAffinityPeer(1, false); probes < 99 || probes > 800 {
		t.Errorf("%d probes in an hour, want about five sweeps of 99 hosts", probes)
	}
}
