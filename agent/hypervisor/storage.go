package hypervisor

import (
	"context"
	"errors"
	"path/filepath"
)

// maxStorageCalls limits the looks at storage that have not returned.
const maxStorageCalls = 16

// errStorageHangs means that a file server or a disk does not answer.
var errStorageHangs = errors.New("its storage does not answer: check the mount, the file server and the network to it")

// lookAtStorage calls fn, which looks at a disk. The kernel may never return from that if
// the storage is dead. Then it is given up, and no second look at the same storage begins
// before the first one has returned: libvirt and VMs on other storage are not delayed.
func lookAtStorage[T any](ctx context.Context, d *Libvirt, disk *Disk, fn func() (T, error)) (T, error) {
	v, err := runCall(ctx, d.storagePool, libvirtCall[T]{subject: storageOf(disk), timeout: d.o.Timeout, fn: fn})
	if errors.Is(err, ErrTimeout) || errors.Is(err, ErrOverloaded) || errors.Is(err, context.DeadlineExceeded) {
		return v, errStorageHangs
	}
	return v, err
}

// storageOf names what disks have in common that hang together: a pool or a mount. Below
// the root's mount it is the folder, because that may be a link to another mount.
func storageOf(disk *Disk) string {
	if disk.Pool != "" {
		return "pool " + disk.Pool
	}
	m, err := mountOf(disk.Source, mountTable)
	if err != nil || m.Mountpoint == "/" {
		return filepath.Dir(disk.Source)
	}
	return m.Mountpoint
}
