package packing

import (
	"iter"
	"math/rand/v2"
	"time"

	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/risk"
)

const (
	// slotDraws is how many rows of new VMs are tried, each on each day of the week.
	slotDraws = 20
	// slotTime is how long a slot is promised.
	slotTime = 24 * time.Hour
	// leastExamples is how many VMs must have been measured for a day before slots follow from them.
	leastExamples = 3
)

// CountSlots returns for each class of the policy how many more VMs fit on a host for a day, if they
// behave like the examples. They fit if the host needs no more than it has, by the present and the
// forecasts, and in so many days of the week as the policy's probability says. It returns nil if
// too few examples are known for a day.
func CountSlots(s *HostReport, examples Examples, p planner.Policy, now time.Time) []planner.Slot {
	h := NewCluster([]*HostReport{s}, s.CoreSpeed, p, now).AsExpected().hosts[0]
	var out []planner.Slot
	for _, class := range p.SlotClasses {
		demands := examples.demandsOfSize(float64(class.VCPU), 1)
		if len(demands) < leastExamples {
			return nil
		}
		// A new VM is as likely to be busier than all examples as to be like any one of them.
		busy := &risk.Demand{units.CPU: constantSeries(float64(class.VCPU))}
		slot := planner.Slot{Why: s.Closed}
		if s.Closed == "" {
			slot = h.countSlots(append(demands, busy), countByMemory(h.memoryLeft(0)-h.kept, class), p.SlotProbability)
		}
		slot.Class, slot.Until, slot.Horizon = class.Name, now.Add(slotTime), slotTime
		out = append(out, slot)
	}
	for small, large := range pairBySize(p.SlotClasses) {
		bound, slot := &out[small], &out[large]
		if bound.Free < slot.Free {
			slot.Free, slot.Why = bound.Free, bound.Why
		}
		if bound.Free == slot.Free {
			slot.Probability = min(bound.Probability, slot.Probability)
		}
	}
	return out
}

// pairBySize yields the indices of all pairs of classes in which the second is at least as large as the first.
// A VM can do the work of a smaller one, so no more of them are promised, however quiet their examples are.
func pairBySize(classes []planner.SlotClass) iter.Seq2[int, int] {
	return func(yield func(small, large int) bool) {
		for i, small := range classes {
			for k, large := range classes {
				if small.VCPU <= large.VCPU && small.Memory <= large.Memory && !yield(i, k) {
					return
				}
			}
		}
	}
}

func (h *host) countSlots(demands []*risk.Demand, byMemory int, probability float64) planner.Slot {
	peaks, rng := make([]float64, len(demands)), rand.New(rand.NewPCG(1, 1))
	for i, d := range demands {
		peaks[i] = peakShare(new(h.newLoad(*d)))
	}
	traffic := findTrafficPeaks(demands)
	var rows [slotDraws]slotRow
	for i := range rows {
		rows[i] = slotRow{before: &h.load, atMost: h.peak}
	}
	slot := planner.Slot{Why: units.Memory.String()}
	for ; slot.Free < byMemory; slot.Free++ {
		good, lacks := 0, units.CPU
		for i := range rows {
			row, next := &rows[i], rng.IntN(len(demands))
			row.pending = append(row.pending, demands[next])
			row.atMost += peaks[next]
			good += row.countGoodDays(&traffic, &lacks)
		}
		share := float64(good) / (7 * slotDraws)
		if share >= probability || slot.Free == 0 {
			slot.Probability = share
		}
		if share < probability {
			slot.Why = lacks.String()
			break
		}
	}
	return slot
}

// slotRow is a host with some new VMs.
type slotRow struct {
	before  *risk.Host     // without the new VMs
	load    *risk.Host     // nil: it was not needed yet
	pending []*risk.Demand // of the new VMs that load lacks
	atMost  float64        // its peakShare is not higher; that spares most looks at the week
}

// updateLoad adds the pending VMs. Their weeks are most of the cost, and are seldom needed if memory is the limit.
func (row *slotRow) updateLoad() {
	if row.load == nil {
		row.load = new(row.before.With(&risk.Demand{}))
	}
	for _, demand := range row.pending {
		row.load.AddDemand(*demand, 1)
	}
	row.pending = row.pending[:0]
}

// countGoodDays returns on how many days of the week the host has no risk, and notes what is short
// on the others. No day is good if the present or a forecast has one.
func (row *slotRow) countGoodDays(traffic *trafficPeaks, lacks *units.Resource) (good int) {
	if row.atMost <= risk.Begins {
		return 7
	}
	row.updateLoad()
	var shares [7]float64
	for b := range row.load.Bounds() {
		s := b.LoadOf(&row.load.Demand)
		if len(s.History) == 0 {
			continue
		}
		ahead := risk.FindHighest(s.Ahead)
		for day := range shares {
			share := soonLoad(&row.load.Demand, &b) / b.Limit
			if !traffic.areSlight(&b) {
				share = float64(max(ahead, risk.FindHighest(s.History[day*daySteps:][:daySteps]))) / b.Limit
			}
			if shares[day] = max(shares[day], share); share > risk.Begins {
				*lacks = b.Resource
			}
		}
	}
	row.atMost = 0
	for _, share := range shares {
		if row.atMost = max(row.atMost, share); share <= risk.Begins {
			good++
		}
	}
	return good
}
