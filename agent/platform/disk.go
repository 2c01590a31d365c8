package platform

import (
	"slices"
	"strings"

	"headroom/internal/guestspec"
)

// Disk is one disk of a VM.
type Disk struct {
	Target string // vda
	Source string // file, device or volume; "" for an empty drive
	Pool   string // storage pool; "" for none
	Cache  string
	// Identity is the same on every host that opens this disk, and differs for any other
	// disk; "" if it is not known.
	Identity string
	// ReadOnly means that the VM does not write to it.
	ReadOnly bool
	// Image is set if only this host has the disk, and it can be copied with the VM.
	Image *guestspec.Image
	// Format is that in the VM's definition, such as FormatQcow2.
	Format string
	// IsBacking means that the disk before this one in the list is based on it.
	IsBacking bool
	// File is set if headroom itself brings the disk to a destination. Without Image, no VM writes to it, and a
	// destination may already have its content.
	File *guestspec.DiskFile
}

// Path returns Source, or the path of a volume that migrates with its VM.
func (d *Disk) Path() string {
	if d.File != nil {
		return d.File.Path
	}
	return d.Source
}

// CopiedDisks returns the disks that only this host has, and that can be copied with the VM.
func (d *Domain) CopiedDisks() []Disk {
	return slices.DeleteFunc(slices.Clone(d.Disks), func(d Disk) bool { return d.Image == nil })
}

// NetworkIdentity begins the identity of a disk that QEMU itself reaches over the network.
const NetworkIdentity = "network:"

// ContentIdentity begins the identity of a small local file that the VM only reads.
const ContentIdentity = "content:"

// SmallFileBytes is the size up to which such a file has an identity, and migrates without being asked for.
const SmallFileBytes = 64 << 20

// DeviceIdentity begins the identity of a block device that only the configuration calls shared. Equal identities
// do not prove that two such devices are the same.
const DeviceIdentity = "device:"

// IsNetworkPool reports whether the volumes of a kind of storage pool are not files on the host.
func IsNetworkPool(kind string) bool {
	return kind == "rbd" || kind == "gluster" || kind == "iscsi-direct" || kind == "sheepdog"
}

// HasNetworkDisks reports whether QEMU itself reaches some of the VM's disks over the network, and
// whether the VM writes to no others. The kernel counts that traffic for no disk.
func (d *Domain) HasNetworkDisks() (some, only bool) {
	only = true
	for i := range d.Disks {
		disk := &d.Disks[i]
		poolKind, _, _ := strings.Cut(disk.Identity, "/")
		isRemote := strings.HasPrefix(disk.Identity, NetworkIdentity) || disk.Pool != "" && IsNetworkPool(poolKind)
		some, only = some || isRemote, only && (isRemote || disk.ReadOnly || disk.Source == "")
	}
	return some, some && only
}

// MirrorFault describes a QEMU process that can lose writes when a live copy of its disks starts. It never changes.
type MirrorFault struct {
	// QEMU is the version of the process, with that of its package if that is known.
	QEMU string
	// FixedIn names the package and its first version with the fix.
	FixedIn string
}
