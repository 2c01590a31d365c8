package planner

import (
	"cmp"
	"slices"
	"time"

	"headroom/internal/units"
	"headroom/planner/risk"
)

// Often a VM that should leave its host is refused for lack of memory alone, by hosts whose memory
// is full of idle VMs. Its host then asks one of them to make room. That one decides for itself:
// it moves VMs away, also to the host that asked, if all moves together gain more than they cost.
// The other host has to probe again. Only a swap reserves the room: see candidates_swap.go.

const (
	maxUnmetNeeds = 16
	// unmetNeedBackoffs times Policy.RefusalBackoff is how long an unmet need is kept. A host
	// that is short of something asks again before that.
	unmetNeedBackoffs = 5
	// maxDisplacements is how many VMs may leave to make room for one.
	maxDisplacements = 4
)

// UnmetNeed is a need that was refused for lack of memory alone, or for its risk alone.
type UnmetNeed struct {
	Need Need      `json:"need"`
	At   time.Time `json:"at"`
}

// isPatient reports whether its source weighs migrations over a payback period, and so is in no hurry.
func (n *Need) isPatient() bool { return n.Profile != nil && n.Profile.payback > 0 }

// FreshUnmetNeeds returns those that are not too old.
func FreshUnmetNeeds(list []UnmetNeed, now time.Time, p Policy) []UnmetNeed {
	return slices.DeleteFunc(slices.Clone(list), func(w UnmetNeed) bool { return now.Sub(w.At) > unmetNeedBackoffs*p.RefusalBackoff })
}

// NoteUnmetNeed adds the need if the offer refuses it for lack of memory alone or for its risk
// alone, and removes it otherwise. A tentative need is not noted. If there
// are too many, the one of least gain goes.
func NoteUnmetNeed(list []UnmetNeed, now time.Time, need Need, o Offer, p Policy) []UnmetNeed {
	out := slices.DeleteFunc(FreshUnmetNeeds(list, now, p), func(w UnmetNeed) bool { return w.Need.VM == need.VM })
	capacityAlone := len(o.Refusals) == 1 && (o.Refusals[0].Kind == RefuseMemory || o.Refusals[0].isForRisk())
	if !capacityAlone || !(need.Gain > 0) || need.Drain || need.Tentative || need.HugePageKiB > 0 {
		return out
	}
	if len(out) == maxUnmetNeeds {
		least := slices.MinFunc(out, func(a, b UnmetNeed) int { return cmp.Compare(a.Need.Gain, b.Need.Gain) })
		out = slices.DeleteFunc(out, func(w UnmetNeed) bool { return w.Need.VM == least.Need.VM })
	}
	return append(out, UnmetNeed{Need: need, At: now})
}

// askForCapacity asks the host to make room at which a move would gain most, if memory alone stands
// against it, or else a host for an exchange. It returns that host; empty: there is none. Advice makes nobody move.
func (s *search) askForCapacity() HostID {
	if s.host.IsPatient { // several slow copies in a row cost more than most placements gain
		return s.askForSwap()
	}

	var best *option
	for i := range s.options {
		o := &s.options[i]
		other := func(r Refusal) bool { return r.Kind != RefuseMemory && r.Kind != RefuseGain }
		lacksOnlyMemory := hasKind(o.Refusals, RefuseMemory) && !slices.ContainsFunc(o.Refusals, other)
		if lacksOnlyMemory && s.mayAskForCapacity(o) && (best == nil || o.Net > best.Net) {
			best = o
		}
	}
	if best == nil || best.Net <= 0 {
		if asked := s.askForSwap(); asked != "" {
			return asked
		}
	}
	if best == nil {
		return ""
	}
	need := s.needOf(best.c, best.c.vms[0])
	need.Tentative = false
	s.probe(need, []HostID{best.To})
	return best.To
}

// mayAskForCapacity says whether a candidate is one VM that leaves against contention. For nothing less do
// the VMs of another host move.
func (s *search) mayAskForCapacity(o *option) bool {
	c := o.c
	if s.isRepeat(c, o.To) && s.findMeasuredShare(c) > 0.5 { // the damping might keep it from following
		return false
	}
	isForItself := c.idleGain > 0 && CoreSeconds(c.saved.Total) <= s.leastGain(CauseContention)
	return len(c.vms) == 1 && c.cause() == CauseContention && c.apart == "" && !isForItself && s.mayMove(c)
}

// assignDisplacements gives the candidates that make room for an unmet need their part of its gain. A host
// that is limited by its guests' needs makes no room, because a VM's size does not show what it frees.
func (r *Round) assignDisplacements(all []candidate) {
	if r.h.Draining {
		return
	}
	for i := range r.h.UnmetNeeds {
		need := &r.h.UnmetNeeds[i].Need
		if w := r.State.Swap; w != nil && w.Second != need.VM {
			continue
		}
		left := r.h.sumMemoryFor(need)
		lacks := need.Memory - left.FindFree()
		if r.h.indexOfVM(need.VM) >= 0 || r.h.IsArriving(need.VM) || lacks > 0 && left.Unneeded < left.Unallocated {
			continue
		}
		if lacks <= 0 {
			r.assignSwaps(all, need)
			continue
		}
		leave := r.chooseDisplacedVMs(all, lacks)
		after, freed := r.host, MiB(0)
		for _, c := range leave {
			after, freed = after.Without(&c.demand), freed+c.memory
		}
		demand := need.Scenarios(r.now)
		gain := r.believeGain(need) - r.weighArrival(&after, &demand)
		for _, c := range leave {
			if part := CoreSeconds(gain * float64(c.memory/freed)); part > c.capacityGain {
				c.displacedFor, c.capacityGain, c.swapRisk = need, part, 0
			}
		}
	}
}

// believeGain bounds the gain of a need, which is a peer's claim. No move gains more than all cores of
// this host can do.
func (r *Round) believeGain(need *Need) float64 {
	return min(float64(need.Gain), r.host.Limits[units.CPU]*risk.PresentSeconds)
}

// idleShare is the share of a host that even an idle VM counts for when room is made.
const idleShare = 0.05

// chooseDisplacedVMs returns large and quiet VMs that free some memory together; none if they cannot.
// A peer's claim could move any VM again and again, so here the cool-down always holds.
func (r *Round) chooseDisplacedVMs(all []candidate, lacks MiB) (leave []*candidate) {
	empty := r.host.Emptied()
	for lacks > 0 {
		var best *candidate
		most := 0.0
		for i := range all {
			c := &all[i]
			worth := float64(min(lacks, c.memory)) / (idleShare + empty.Share(risk.Present, &c.demand)) * (1 - 1e-9*float64(c.memory))
			worth *= c.weighDisplacement()
			if worth > most && len(c.vms) == 1 && c.vms[0].HugePageKiB == 0 && !slices.Contains(leave, c) && r.canFreeCapacity(c) {
				best, most = c, worth
			}
		}
		if best == nil || len(leave) == maxDisplacements {
			return nil
		}
		leave, lacks = append(leave, best), lacks-best.memory
	}
	return leave
}

func (r *Round) canFreeCapacity(c *candidate) bool {
	_, refused := r.State.backoffFor(c.VM, capacityRefused)
	return !refused && !c.needsConsent && len(r.ruleRefusals(c)) == 0 && cooldownLeft(c.vms[0].History, r.now, *r.p) == 0
}

// capacityRefused stands for the host in the back-off of a VM that was to make room and that no host
// took. Other VMs are tried meanwhile.
const capacityRefused HostID = "*room"
