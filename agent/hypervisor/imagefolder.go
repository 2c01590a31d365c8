package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"
	"libvirt.org/go/libvirt"
	"libvirt.org/go/libvirtxml"

	"headroom/agent/hypervisor/internal/calls"
	"headroom/agent/hypervisor/internal/storage"
)

// The images of VMs that come with their disks are made and deleted by libvirt, in the folders
// of its storage pools. So the agent needs no right to write to any of them, and another host can
// make it write nowhere else.

// imageTimeout is how long libvirt may take to make or delete an image. It first looks at all
// other files of the folder.
const imageTimeout = time.Minute

var (
	// ErrNoPool means that no storage pool lets VMs have images in a folder.
	ErrNoPool = errors.New("no active storage pool has this folder")
	// ErrImageInUse means that a VM of this host has the image.
	ErrImageInUse = errors.New("the image is in use")
)

// FreeSpace returns how many bytes are free for images in a folder, and an error that wraps
// ErrNoPool if none may be made there.
func (d *Libvirt) FreeSpace(ctx context.Context, folder string) (int64, error) {
	return lookAtStorage(ctx, d, &Disk{Source: filepath.Join(folder, "image")}, func() (int64, error) {
		return calls.WithConnection(d.storagePool, func(c *libvirt.Connect) (int64, error) {
			pool, err := findImagePool(c, folder)
			if err != nil {
				return 0, err
			}
			defer func() { _ = pool.Free() }() // fails only for a pool that is not one
			var st unix.Statfs_t
			if err := unix.Statfs(folder, &st); err != nil {
				return 0, fmt.Errorf("%s: %w", folder, err)
			}
			return int64(st.Bavail) * st.Bsize, nil //nolint:unconvert // the types differ between architectures
		})
	})
}

// findImagePool returns the active storage pool whose images are the files of a folder.
func findImagePool(c *libvirt.Connect, folder string) (*libvirt.StoragePool, error) {
	pool, err := c.LookupStoragePoolByTargetPath(folder)
	if calls.HasCode(err, libvirt.ERR_NO_STORAGE_POOL) {
		return nil, ErrNoPool
	}
	if err != nil {
		return nil, fmt.Errorf("storage pool of %s: %w", folder, err)
	}
	text, err := pool.GetXMLDesc(0)
	var x libvirtxml.StoragePool
	if err == nil {
		err = x.Unmarshal(text)
	}
	if err == nil && !slices.Contains([]string{"dir", "fs", "netfs"}, x.Type) { // such as /dev
		err = ErrNoPool
	}
	if err != nil {
		_ = pool.Free() // as above
		return nil, err
	}
	return pool, nil
}

// changeImagePool calls fn with the pool of an image, after libvirt has read which images it has.
func (d *Libvirt) changeImagePool(ctx context.Context, path, what string, fn func(*libvirt.Connect, *libvirt.StoragePool) error) error {
	_, err := calls.Run(ctx, d.storagePool, calls.Call[struct{}]{Subject: what + " " + path, Timeout: imageTimeout, Fn: func() (struct{}, error) {
		return calls.WithConnection(d.storagePool, func(c *libvirt.Connect) (struct{}, error) {
			pool, err := findImagePool(c, filepath.Dir(path))
			if err != nil {
				return struct{}{}, err
			}
			defer func() { _ = pool.Free() }() // as above
			if err := pool.Refresh(0); err != nil {
				return struct{}{}, err
			}
			return struct{}{}, fn(c, pool)
		})
	}})
	if err != nil {
		return fmt.Errorf("%s image %s: %w", what, path, err)
	}
	return nil
}

// IdentifyImage returns what tells the image with this path from any other that has or had the
// same path.
func (d *Libvirt) IdentifyImage(ctx context.Context, path string) (string, error) {
	return lookAtStorage(ctx, d, &Disk{Source: path}, func() (string, error) {
		var st unix.Statx_t
		if err := unix.Statx(unix.AT_FDCWD, path, unix.AT_SYMLINK_NOFOLLOW, unix.STATX_INO|unix.STATX_BTIME, &st); err != nil {
			return "", fmt.Errorf("%s: %w", path, err)
		}
		// File systems use the number of a deleted file again, so its time of birth counts too.
		return fmt.Sprintf("%d:%d.%09d", st.Ino, st.Btime.Sec, st.Btime.Nsec), nil
	})
}

// CreateImage makes an empty image for a disk that is copied to this host. It never replaces a
// file: then the error wraps os.ErrExist.
func (d *Libvirt) CreateImage(ctx context.Context, path string, image Image) error {
	x := libvirtxml.StorageVolume{Name: filepath.Base(path), Capacity: &libvirtxml.StorageVolumeSize{Unit: "bytes", Value: uint64(image.Size)},
		Allocation: &libvirtxml.StorageVolumeSize{Unit: "bytes"},
		Target:     &libvirtxml.StorageVolumeTarget{Format: &libvirtxml.StorageVolumeTargetFormat{Type: image.Format}}}
	if image.Format == FormatQcow2 {
		x.Target.Compat = "1.1"
	}
	text, err := x.Marshal()
	if err != nil {
		return fmt.Errorf("describe image %s: %w", path, err)
	}
	return d.changeImagePool(ctx, path, "create", func(_ *libvirt.Connect, pool *libvirt.StoragePool) error {
		if _, err := os.Lstat(path); err == nil {
			return os.ErrExist
		} else if !errors.Is(err, os.ErrNotExist) {
			return err
		}
		volume, err := pool.StorageVolCreateXML(text, 0)
		if err == nil {
			_ = volume.Free() // fails only for a volume that is not one
		}
		return err
	})
}

// DeleteImage deletes an image, if it is there. It returns an error that wraps ErrImageInUse if
// a VM of this host has it, running or not.
func (d *Libvirt) DeleteImage(ctx context.Context, path string) error {
	return d.changeImagePool(ctx, path, "delete", func(c *libvirt.Connect, pool *libvirt.StoragePool) error {
		if _, err := os.Lstat(path); errors.Is(err, os.ErrNotExist) {
			return nil
		}
		if err := checkImageUnused(c, path); err != nil {
			return err
		}
		volume, err := pool.LookupStorageVolByName(filepath.Base(path))
		if err != nil {
			return err
		}
		defer func() { _ = volume.Free() }() // as above
		return volume.Delete(0)
	})
}

// checkImageUnused returns an error if a VM has the image, or a process has locked it.
func checkImageUnused(c *libvirt.Connect, path string) error {
	if storage.CheckWriteLock(path) == nil {
		return fmt.Errorf("%w: a process writes to it", ErrImageInUse)
	}
	domains, err := c.ListAllDomains(0)
	if err != nil {
		return err
	}
	for i := range domains {
		// A VM that runs may get other disks at its next start.
		for _, flags := range []libvirt.DomainXMLFlags{0, libvirt.DOMAIN_XML_INACTIVE} {
			err = errors.Join(err, checkDisksOf(&domains[i], flags, path))
		}
		_ = domains[i].Free() // fails only for a domain that is not one
	}
	return err
}

// checkDisksOf returns an error if one of the descriptions of a VM has the image, or cannot be read.
func checkDisksOf(x *libvirt.Domain, flags libvirt.DomainXMLFlags, path string) error {
	text, err := x.GetXMLDesc(flags)
	if calls.HasCode(err, libvirt.ERR_NO_DOMAIN) {
		return nil
	}
	if err != nil {
		return err
	}
	dom, err := parseDomain(text)
	if err == nil && slices.ContainsFunc(dom.Disks, func(disk Disk) bool { return disk.Source == path }) {
		err = fmt.Errorf("%w: it is a disk of %s", ErrImageInUse, dom.Name)
	}
	return err
}
