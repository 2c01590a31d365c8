// Package tested knows the newest version of each platform that headroom was tested with. A newer one is no failure:
// settings that headroom does not know become findings.
package tested

import (
	"fmt"

	"headroom/internal/version"
)

// Platform is a product with its newest tested version.
type Platform struct {
	name   string
	newest version.Number
}

// The platforms. Before you raise a version, run its release tests, and update the coverage in docs/reference/limits.md.
var (
	ProxmoxVE = Platform{"Proxmox VE", version.Number{9, 3}}
	Incus     = Platform{"Incus", version.Number{7, 8}}
	Libvirt   = Platform{"libvirt", version.Number{12, 9}}
	QEMU      = Platform{"QEMU", version.Number{11, 1}}
)

// NoteIfNewer returns a sentence if a version such as "9.4.1-2" has a newer minor number, and otherwise "".
func (p Platform) NoteIfNewer(text string) string {
	found := version.Parse(text)
	if !p.newest.IsBefore(found) {
		return ""
	}

	const note = "%s %s is newer than %s, the last version that this headroom was tested with; " +
		"look for an update of headroom"

	return fmt.Sprintf(note, p.name, found, p.newest)
}
