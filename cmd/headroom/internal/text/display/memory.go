package display

import (
	"fmt"

	"headroom/agent/api"
)

// MemoryShare returns the share of a host's memory that is in use, as in "88 %". Older agents do not tell it.
func MemoryShare(u *api.MemoryUse) string {
	if u == nil {
		return Absent
	}
	return fmt.Sprintf("%.0f %%", 100*u.Share())
}

// MemoryUse returns MemoryShare with the usable memory, as in "88 % of 256 GiB".
func MemoryUse(u *api.MemoryUse) string {
	if u == nil {
		return Absent
	}
	return MemoryShare(u) + " of " + Memory(u.UsableMiB)
}

// OptionalMemory is Memory of an amount that may not be known.
func OptionalMemory(mib *float64) string {
	if mib == nil {
		return Absent
	}
	return Memory(*mib)
}
