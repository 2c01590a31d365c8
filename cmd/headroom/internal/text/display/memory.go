package display

import (
	"fmt"

	"headroom/agent/api"
)

// MemoryShares returns the allocated and the used share of a host's memory, as in "109/49 %".
func MemoryShares(u *api.MemoryUse) string {
	switch {
	case u == nil:
		return Absent
	case u.UsedMiB == nil || !(u.UsableMiB > 0):
		return fmt.Sprintf("%.0f/%s %%", 100*u.Share(), Absent)
	}
	return fmt.Sprintf("%.0f/%.0f %%", 100*u.Share(), 100**u.UsedMiB/u.UsableMiB)
}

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

// MemoryUse returns MemoryShares with the usable memory, as in "109/49 % of 256 GiB".
func MemoryUse(u *api.MemoryUse) string {
	if u == nil {
		return Absent
	}
	return MemoryShares(u) + " of " + Memory(u.UsableMiB)
}

// OptionalMemory is Memory of an amount that may not be known.
func OptionalMemory(mib *float64) string {
	if mib == nil {
		return Absent
	}
	return Memory(*mib)
}
