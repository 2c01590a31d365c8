package state

import (
	"headroom/agent/api"
	"headroom/planner/packing"
)

// DescribeMachine returns the host's own figures. It is the only source of the used memory that commands and pages show.
func (v *Snapshot) DescribeMachine() packing.Machine {
	cpu, memory := &v.Measured.CPU, &v.Measured.Memory
	if memory.TotalMiB <= 0 {
		return packing.Machine{}
	}

	machine := packing.Machine{Threads: cpu.Online, MemoryMiB: memory.TotalMiB, MemoryUse: min(1, max(0, 1-memory.AvailableMiB/memory.TotalMiB))}
	if cpu.Threads == cpu.Online { // otherwise Physical only counts the cores of a cpuset
		machine.Cores = cpu.Physical
	}
	for i := range v.VMs {
		if dom := &v.VMs[i].Domain; !dom.IsContainer() && !dom.Incoming {
			machine.VCPUs += dom.VCPUs
		}
	}
	return machine
}

// DescribeMachine adds the processor to that of the published snapshot.
func (h *Host) DescribeMachine() packing.Machine {
	machine := h.Published().DescribeMachine()
	if info := h.Info(); info.CPUType != "" {
		machine.CPUModel, machine.CPUType = info.CPUModel, info.CPUType
	}
	return machine
}

// DescribeHardware returns a host's own figures for the API; nil: they are not known.
func DescribeHardware(m packing.Machine) *api.HostHardware {
	if !m.IsKnown() {
		return nil
	}
	return &api.HostHardware{Cores: m.Cores, Threads: m.Threads, VCPUs: m.VCPUs, MemoryMiB: m.MemoryMiB, MemoryUse: m.MemoryUse}
}
