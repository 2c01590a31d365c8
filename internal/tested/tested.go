// Package tested knows the newest version of each platform that headroom was tested with. A newer one is no failure:
// settings that headroom does not know become findings.
package tested

import (
	"fmt"
)

// Platform is a product with its newest tested version.
type Platform struct {
	name         string
	major, minor int
}

// The platforms. Before you raise a version, run its release tests, and update the coverage in docs/reference/limits.md.
var (
	ProxmoxVE = Platform{"Proxmox VE", 9, 3}
	Incus     = Platform{"Incus", 7, 8}
	Libvirt   = Platform{"libvirt", 12, 9}
	QEMU      = Platform{"QEMU", 11, 1}
)

// NoteIfNewer returns a sentence if a version such as "9.4.1-2" has a newer minor number, and otherwise "".
func (p Platform) NoteIfNewer(version string) string {
	var major, minor int
	if _, err := fmt.Sscanf(version, "%d.%d", &major, &minor); err != nil {
		return ""
	}

	if major < p.major || major == p.major && minor <= p.minor {
		return ""
	}

	const note = "%s %d.%d is newer than %d.%d, the last version that this headroom was tested with; " +
		"look for an update of headroom"

	return fmt.Sprintf(note, p.name, major, minor, p.major, p.minor)
}
