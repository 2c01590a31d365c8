package api

// MemoryUse says how much of a host's memory is in use, once its migrations have ended. Memory in
// huge pages is not part of it.
// Older agents do not report it.
type MemoryUse struct {
	// UsableMiB is what VMs may have: the memory less the reserve, and less what the host itself needs.
	UsableMiB float64 `json:"usable_mib"`
	// AllocatedMiB is what VMs and reservations have, whether or not they touch it.
	AllocatedMiB float64 `json:"allocated_mib"`
	// Overcommit is how many times UsableMiB may be allocated.
	Overcommit float64 `json:"overcommit"`
}

// Share returns the share of the usable memory that is allocated. It may exceed 1.
func (u *MemoryUse) Share() float64 {
	if !(u.UsableMiB > 0) {
		return 0
	}
	return u.AllocatedMiB / u.UsableMiB
}
