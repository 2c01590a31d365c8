package capacity

import (
	"math"
	"time"

	"headroom/agent/api"
	"headroom/agent/state"
	"headroom/planner/packing"
)

// describeHardware returns the own figures of a host, with the memory that a scenario's guests add to its use;
// nil: it has sent none.
func (g *Reports) describeHardware(changed *packing.HostReport) *api.HostHardware {
	for _, report := range g.Received {
		if machine := report.Machine; report.ID == changed.ID && machine.IsKnown() {
			added := float64(changed.SumMemory().Used - report.SumMemory().Used)
			machine.MemoryUse = max(0, machine.MemoryUse+added/machine.MemoryMiB)
			return state.DescribeHardware(machine)
		}
	}
	return nil
}

// describeMemory counts a reservation as allocated from its start.
func describeMemory(report *packing.HostReport, now time.Time) *api.MemoryUse {
	sums, later := report.SumMemory(), report.SumReservedLater(now)
	sums.Reserved -= later

	use := NewMemoryUse(report, sums)
	use.ReservedLaterMiB = float64(later)
	return use
}

// NewMemoryUse returns the memory of a host with some guests.
func NewMemoryUse(report *packing.HostReport, sums packing.MemorySums) *api.MemoryUse {
	use := &api.MemoryUse{
		UsableMiB:    math.Round(float64(sums.Usable)),
		AllocatedMiB: float64(sums.Allocated + sums.Reserved),
		ReservedMiB:  float64(sums.Reserved),
		Overcommit:   1,
	}
	if report.Usable < 1 {
		return use
	}

	use.UsedMiB = new(math.Round(float64(sums.Used)))
	use.NeededMiB = new(math.Round(float64(sums.Needed + sums.Reserved)))
	use.Overcommit = float64(report.Memory / report.Usable)
	use.HasNoCeiling = report.Unneeded != nil
	return use
}
