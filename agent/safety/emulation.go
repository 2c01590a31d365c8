package safety

import (
	"headroom/agent/platform"
	"headroom/internal/blocker"
	"headroom/internal/version"
)

// QEMU's emulator, TCG, notes a write to a page only if its TLB marks that page as clean. A migration clears the dirty
// bits of a memory block 64 pages at a time if the block's size allows that, and this fast path did not reset the TLB.
// Later writes to those pages were then never sent, although the migration succeeded. Only the source's QEMU matters.
//
// QEMU's commit 03bfc2188f corrects cpu_physical_memory_sync_dirty_bitmap for 9.0. No stable release of an earlier
// version is known to have it, and 7.2.22 has the fault.
var firstSafeEmulator = version.Number{9, 0}

// fastPathKiB is 64 pages.
const fastPathKiB = 256

// Emulation describes the process of a guest that runs without KVM.
type Emulation struct {
	// QEMU is the version of that process or a lower bound, and not that of the installed package.
	QEMU version.Number
	// MemoryKiB is 0 if it is not known.
	MemoryKiB int64
}

// LosesWrites reports whether a live migration would leave old contents in the guest's memory.
func (e Emulation) LosesWrites() bool {
	return e.QEMU.IsBefore(firstSafeEmulator) && e.MemoryKiB%fastPathKiB == 0
}

// CheckEmulation keeps a running guest on its host if a live migration would corrupt its memory.
func CheckEmulation(dom *platform.Domain, e Emulation) {
	if !e.LosesWrites() {
		return
	}

	text := "it runs without KVM, and QEMU before %s would corrupt its memory in a live migration"
	if e.QEMU == (version.Number{}) {
		text += "; the version of its QEMU is not known"
	}

	corruption := blocker.Newf(blocker.CannotMigrate, text, firstSafeEmulator)
	dom.AddBlocker(corruption.WithRemedy("shut it down and use --offline, or restart it with KVM or a newer QEMU"))
}
