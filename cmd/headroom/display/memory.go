package display

import (
	"headroom/agent/api"
	"headroom/internal/units"
)

// MemoryNeed returns the need of a guest, as in "4096 (booted)".
func MemoryNeed(mib float64, fullSizeCause string) string {
	switch {
	case mib == 0:
		return Absent
	case fullSizeCause == "":
		return MiB(mib)
	}
	return MiB(mib) + " (" + fullSizeCause + ")"
}

// OptionalMemory is units.FormatSize of an amount that may not be known.
func OptionalMemory(mib *float64) string {
	if mib == nil {
		return Absent
	}
	return units.FormatSize(*mib)
}

// UsedMemory returns a host's used memory with its size, as in "40 % of 256 GiB". h may be nil.
func UsedMemory(h *api.HostHardware) string {
	if h == nil {
		return Absent
	}
	return h.DescribeMemoryUse()
}

// UsedShare is UsedMemory without the size.
func UsedShare(h *api.HostHardware) string {
	if h == nil {
		return Absent
	}
	return units.FormatPercent(h.MemoryUse)
}

// AllocatedShare returns how much of the memory that is usable for VMs they have. u may be nil.
func AllocatedShare(u *api.MemoryUse) string {
	if u == nil {
		return Absent
	}
	return units.FormatPercent(u.Share())
}
