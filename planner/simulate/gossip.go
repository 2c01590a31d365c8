package simulate

import (
	"math"
	"time"

	"headroom/planner"
)

// slotsInterval is how old the slots in a digest may be, while the host keeps its VMs. They count
// for the whole next day, so they change slowly, and take most of the time of a simulation.
const slotsInterval = time.Hour

// renewDigests gossips the digests of hosts that changed. What takes long is left to completeDigests,
// because in most rounds nobody reads it.
func (a *headroomPolicy) renewDigests(at time.Time) {
	losesGossip := a.o.Faults.LostGossip > 0
	for i := range a.hosts {
		lost := losesGossip && a.peers[i].ID != "" && a.rng.Float64() < a.o.Faults.LostGossip
		x := &a.hosts[i]
		if !a.stale[i] || lost {
			continue
		}
		a.stale[i], x.lacksPressure = false, true
		if x.needsSlots || at.Sub(x.slotsAt) >= slotsInterval {
			noSlots, vms := a.policy, x.slotsOf.VMs[:0]
			noSlots.SlotClasses = nil
			a.peers[i], x.slotsOf = planner.HostDigest(x.host, noSlots, at), x.host
			x.slotsOf.VMs = append(vms, x.host.VMs...)
			x.slotsAt, x.needsSlots, x.lacksSlots, x.lacksPressure = at, false, true, false
		}
		a.peers[i].Alive, a.peers[i].Incoming = !x.dead, len(x.host.Incoming)
		if losesGossip { // the host may change before its next digest arrives
			a.completePressure(i)
		}
	}
}

// completeDigests adds what renewDigests has left out.
func (a *headroomPolicy) completeDigests() {
	for i := range a.hosts {
		a.completePressure(i)
		if x := &a.hosts[i]; x.lacksSlots {
			x.lacksSlots = false
			for _, s := range planner.Slots(x.slotsOf, a.policy.SlotClasses, a.policy.SlotProbability, x.slotsAt) {
				a.peers[i].Free[s.Class] = s.Free
			}
		}
	}
}

func (a *headroomPolicy) completePressure(i int) {
	if x := &a.hosts[i]; x.lacksPressure {
		x.lacksPressure = false
		if p := planner.HostPressure(x.host); !math.IsNaN(p) {
			a.peers[i].Pressure = p
		}
	}
}
