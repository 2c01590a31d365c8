package planner

// MemoryLedger is what is left of a host's memory in pages of one size. Destinations and packings both count with it.
type MemoryLedger struct {
	// Unallocated is left below the ceiling, and Unneeded beside the guests' needs.
	Unallocated, Unneeded MiB
	// Unsettled is what arriving guests may take beyond their needs, until they are measured here.
	Unsettled MiB
}

// FindFree returns the largest size that a further guest may have. It is negative if the others have too little.
func (l MemoryLedger) FindFree() MiB { return min(l.Unallocated, l.Unneeded-l.Unsettled) }

// AddGuest takes the memory of a guest that is measured on this host. Negative amounts give it back.
func (l *MemoryLedger) AddGuest(size, need MiB) {
	l.Unallocated -= size
	l.Unneeded -= need
}

// AddArrival is AddGuest for one that arrives now, and counts with its full size until it is measured.
func (l *MemoryLedger) AddArrival(size, need MiB) {
	l.AddGuest(size, need)
	l.Unsettled += size - need
}

// AddLaterArrival is AddArrival for guests that arrive one after the other, in any order. Only the last one is then
// not measured.
func (l *MemoryLedger) AddLaterArrival(size, need MiB) {
	l.AddGuest(size, need)
	l.Unsettled = max(l.Unsettled, size-need)
}
