package apt

import (
	"regexp"

	"headroom/internal/tested"
)

// heldPrefix begins the names of the packages that an update holds back: a member of Incus with a newer version serves
// nothing until all have it.
const heldPrefix = "incus"

// releasePatterns find the part of a package's version that only a major upgrade changes. Debian 12 has base-files
// 12.4+deb12uN throughout, and Ubuntu 24.04 has 13ubuntuN. Ceph needs all monitors upgraded before any OSD.
var releasePatterns = map[string]*regexp.Regexp{
	"base-files":  minorVersion,
	"libc6":       minorVersion,
	"proxmox-ve":  majorVersion,
	"pve-manager": majorVersion,
	"ceph-mon":    majorVersion,
	"ceph-osd":    majorVersion,
}

// essentialPackage matches those without which the host would not take its guests back. With a wrong repository,
// dist-upgrade removes them.
var essentialPackage = regexp.MustCompile(`^(headroom|ceph-(mon|osd)|incus(-base)?` +
	`|proxmox-ve|pve-manager|pve-qemu-kvm|qemu-server` +
	`|libvirt-daemon(-system|-driver-qemu|-driver-xen)?|qemu-system-(x86|arm|xen)|xen-(hypervisor|system)-.*)$`)

// platformPackages are those whose versions are compared with the tested ones. Those of heldPrefix are not upgraded.
var platformPackages = map[string]tested.Platform{
	"pve-manager":     tested.ProxmoxVE,
	"libvirt-daemon":  tested.Libvirt,
	"qemu-system-x86": tested.QEMU,
	"qemu-system-arm": tested.QEMU,
}
