package safety

import (
	"testing"

	"headroom/agent/platform"
	"headroom/internal/blocker"
	"headroom/internal/version"
)

func TestOnlyAnOldEmulatorKeepsItsGuest(t *testing.T) {
	const gib = 1 << 20

	for emulation, isBlocked := range map[Emulation]bool{
		{QEMU: version.Number{7, 2}, MemoryKiB: gib}:       true,
		{QEMU: version.Number{8, 2}, MemoryKiB: gib + 256}: true,
		{QEMU: version.Number{8, 2}}:                       true,
		{MemoryKiB: gib}:                                   true,
		{QEMU: version.Number{7, 2}, MemoryKiB: gib + 8}:   false,
		{QEMU: version.Number{9, 0}, MemoryKiB: gib}:       false,
		{QEMU: version.Number{10, 0}}:                      false,
	} {
		dom := platform.Domain{}
		CheckEmulation(&dom, emulation)

		if dom.IsMigratable() == isBlocked {
			t.Errorf("%+v: migratable is %t", emulation, dom.IsMigratable())
		}
		for _, b := range dom.Blockers {
			if b.Stops != blocker.AnyMigration {
				t.Errorf("%+v: it must stop each migration, and no failover: %+v", emulation, b)
			}
		}
	}
}
