package planner

import (
	"math/rand/v2"
	"strings"
	"testing"
)

func TestVMThatIsTooLargeForEveryHostIsToldSo(t *testing.T) {
	t.Run("now", func(t *testing.T) { checkOversizeIsNamed(t, demandShape{level: 0.9, spread: 0.01}) })
	t.Run("by its forecast", func(t *testing.T) { checkOversizeIsNamed(t, demandShape{level: 0.3, slope: 0.02, spread: 0.01}) })
}

func checkOversizeIsNamed(t *testing.T, shape demandShape) {
	h, peer, p := hostUnderPressure()
	h.VMs[1] = testVM("web", 128, shape)
	h.VMs = h.VMs[1:]
	for _, isDraining := range []bool{false, true} {
		peer.Draining = isDraining
		round := BeginRound(epoch, *h, []Peer{*peer}, State{}, p, rand.New(rand.NewPCG(1, 1)))
		d := round.Finish(func(need Need, _ []HostID) []Offer {
			return []Offer{MakeOffer(epoch, *testHost("b", 0.5, 2048), need, p)}
		}).Decision
		if d.Action != ActionStuck || !strings.HasPrefix(d.Reason, "web alone needs more CPU than this host has") {
			t.Errorf("the peer is drained: %v; %s: %s", isDraining, d.Action, d.Reason)
		}
	}
}
