package hypervisor

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"headroom/agent/hypervisor/internal/qemu"
	"headroom/agent/hypervisor/internal/storage"
)

// libvirt migrates no VM that writes to an image on a file system that it does not know to be
// shared, such as MooseFS or the NFS server's own folder. If the operator vouches for the folder
// in libvirt.shared_paths, the driver tells libvirt to go on. But a folder may be there by mistake,
// or for the kernels in it, and the VM would then go on with another disk. So the destination
// must see that it is this very file: it has its number, and QEMU's lock is on it.

// addImageClaims adds a claim for each image that libvirt would take for a local one.
func (d *Libvirt) addImageClaims(ctx context.Context, dom *Domain) {
	if d.o.Direct || !d.dialect.processes {
		return // without the tunnel, a destination that ignores the claim would take the VM
	}
	for i := range dom.Disks {
		disk := &dom.Disks[i]
		if disk.ReadOnly || disk.Pool != "" || !strings.HasPrefix(disk.Identity, storage.PathIdentity) ||
			storage.IsWithin(disk.Source, d.qemuConf.Read(qemu.ConfPath).SharedFileSystems...) {
			continue
		}
		inode, err := lookAtStorage(ctx, d, disk, func() (string, error) {
			inode, err := readImageNumber(disk.Source)
			if err != nil || storage.IsFileSystemShared(disk.Source, storage.MountTable) {
				return "", nil // libvirt judges it
			}
			return inode, nil
		})
		if err != nil {
			dom.Block(fmt.Sprintf("disk %s (%s): %v", disk.Target, disk.Source, err))
		} else if inode != "" {
			addClaim(&dom.Hardware, claimOpenImage, disk.Source, inode)
		}
	}
}

// readImageNumber returns the inode number of a regular file, and "" for a device.
func readImageNumber(path string) (string, error) {
	var st unix.Stat_t
	if err := unix.Stat(path, &st); err != nil || st.Mode&unix.S_IFMT != unix.S_IFREG {
		return "", err
	}
	return strconv.FormatUint(st.Ino, 10), nil
}

// checkOpenImage returns an error unless the file of a claim is the one that the VM writes to.
func (d *Libvirt) checkOpenImage(ctx context.Context, c Claim) error {
	if !storage.IsWithin(c.Value, d.o.SharedPaths...) {
		return nil // CompareDisks refuses it
	}
	_, err := lookAtStorage(ctx, d, &Disk{Source: c.Value}, func() (struct{}, error) {
		inode, err := readImageNumber(c.Value)
		if err == nil && inode != c.Detail {
			err = fmt.Errorf("it has the inode %s here, and %s at the source", inode, c.Detail)
		}
		if err == nil {
			err = storage.CheckWriteLock(c.Value)
		}
		return struct{}{}, err
	})
	if err != nil {
		return fmt.Errorf("its disk %s is in libvirt.shared_paths, but not proven to be the file that the VM has open: %w; "+
			"mount the same file system on both hosts, with locks", c.Value, err)
	}
	return nil
}
