package planner

import (
	"fmt"
	"hash/fnv"
	"time"

	"headroom/planner/internal/lists"
)

// Rest is the result of a search that is not repeated for some time, so that a host which cannot
// be helped does not probe in every round. It never delays the answer to something new.
type Rest struct {
	Until time.Time `json:"until"`
	// Soon is the part of the risk that was near, and Situation a hash of all else that a search
	// depends on and that changes at once.
	Soon      CoreSeconds `json:"soon_core_s"`
	Situation uint64      `json:"situation"`
	Decision  Decision    `json:"decision"`
	// AwaitsCalm are the VMs that were too busy for load balancing. The rest ends when one of them is calm.
	AwaitsCalm []VMID `json:"awaits_calm,omitempty"`
}

// restRise is by how much more than the price the near risk must rise to end a rest: a share of it.
const restRise = 0.1

func (r *Round) newRest(d *Decision, lasts time.Duration) *Rest {
	rest := &Rest{Until: r.now.Add(lasts), Soon: CoreSeconds(r.total.Soon), Situation: r.hashSituation(), Decision: *d}
	if d.Action == ActionStay {
		rest.AwaitsCalm = r.even.awaitsCalm
	}
	return rest
}

func (rest *Rest) holdsIn(r *Round) bool {
	for _, id := range rest.AwaitsCalm {
		if i := r.h.indexOfVM(id); i >= 0 && !r.h.VMs[i].isBusierThanUsual() {
			return false
		}
	}
	soon := CoreSeconds(r.total.Soon)
	isOver := soon <= r.p.Price() && rest.Soon > r.p.Price()
	return r.now.Before(rest.Until) && !r.now.Before(rest.Decision.At) && !isOver &&
		soon <= (1+restRise)*rest.Soon+r.p.Price() && rest.Situation == r.hashSituation()
}

// repeatIn gives the decision of this round the result of the search.
func (rest *Rest) repeatIn(d *Decision) {
	now := *d
	*d = rest.Decision
	d.ID, d.At, d.Candidates, d.Delay = now.ID, now.At, nil, 0
	if d.Foreseen {
		d.ContentionAt = max(0, d.ContentionAt-now.At.Sub(rest.Decision.At))
	} else {
		d.Inputs, d.ContentionAt, d.Resource = now.Inputs, now.ContentionAt, now.Resource
	}
}

func (r *Round) hashSituation() uint64 {
	h, usable := fnv.New64a(), 0
	for i := range r.peers {
		usable += boolToInt(r.peers[i].Alive && !r.peers[i].Draining && r.peers[i].Free != nil)
	}
	fmt.Fprint(h, usable, r.p.Mode, r.p.Price(), r.h.Draining, len(r.h.Leases),
		len(r.h.Incoming), len(r.h.Held), r.State.Answers, r.Decision.Inputs.BrokenRules, r.excess > 0)
	for _, peer := range lists.First(r.even.emptier, 1) {
		fmt.Fprint(h, peer.ID, peer.Use.Allocated, peer.Incoming)
	}
	for i := range r.h.VMs {
		vm := &r.h.VMs[i]
		canLeave := vm.Assumed == "" && vm.Busy == "" && vm.Held == "" && vm.Unmovable == "" && (vm.LocalDisks == "" || vm.MovesDisks)
		h.Write([]byte(string(vm.ID) + string(vm.Policy.Mode) + vm.Policy.Pin))
		h.Write([]byte{byte(boolToInt(canLeave)), byte(boolToInt(vm.Far.CPU.Ready)), byte(boolToInt(vm.HasDirtyRate))})
	}
	for i := range r.h.UnmetNeeds {
		h.Write([]byte(r.h.UnmetNeeds[i].Need.VM))
	}
	return h.Sum64()
}
