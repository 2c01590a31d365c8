package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"libvirt.org/go/libvirt"
	"libvirt.org/go/libvirtxml"

	"headroom/agent/hypervisor/internal/calls"
	"headroom/agent/hypervisor/internal/storage"
	"headroom/agent/platform"
)

// poolCache remembers the identity of volumes for infoMaxAge.
type poolCache struct {
	mu      sync.Mutex
	at      time.Time                    // guarded by mu
	volumes map[[2]string]volumeIdentity // by pool and volume; guarded by mu
}

type volumeIdentity struct {
	id  string
	err error
}

// identifyDisks sets the identity of a domain's disks. A VM with a disk that has none can
// migrate only if the disk is copied too.
func (d *Libvirt) identifyDisks(ctx context.Context, dom *Domain) {
	for i := range dom.Disks {
		disk := &dom.Disks[i]
		if disk.Source == "" || disk.Identity != "" {
			continue
		}
		id, err := d.identifyDiskCached(ctx, disk)
		name := fmt.Sprintf("disk %s (%s)", disk.Target, disk.Source)
		switch {
		case errors.Is(err, errStorageHangs):
			dom.Block(fmt.Sprintf("%s: %v", name, err))
		case errors.Is(err, storage.ErrNotShared) && disk.Image != nil && !d.dialect.transport.Tunnelled:
			if why := d.describeImage(ctx, disk); why != nil {
				dom.Block(fmt.Sprintf("%s: %v, and it cannot be copied: %v", name, err, why))
				break
			}
			if dom.LocalDisks == "" {
				dom.LocalDisks = fmt.Sprintf("%s: %v; move the VM with its disks (--with-disks), or, %s", name, err, suggestSharing(disk))
			}
			continue
		case err != nil:
			dom.Block(fmt.Sprintf("%s: %v; %s", name, err, suggestSharing(disk)))
		}
		disk.Identity, disk.Image = id, nil
	}
}

// ejectCommand empties a drive in both definitions of a VM.
const ejectCommand = "virsh change-media --eject --live --config"

// suggestSharing says what to do about a disk that other hosts may not have.
func suggestSharing(disk *Disk) string {
	advice := "if it is the same on every host, add its folder to libvirt.shared_paths and restart the agents" + explainHidden(disk.Source)
	if disk.ReadOnly {
		return "if it is a CD that the VM no longer needs, eject it (" + ejectCommand + "); " + advice
	}
	return advice
}

// CompareDisks compares the disks of a VM on another host with those of the same names on
// this host. It returns a text for each one that differs. It does not use the cache, because
// a pool may have been changed a moment ago.
func (d *Libvirt) CompareDisks(ctx context.Context, disks []Disk) []string {
	var out []string
	for i := range disks {
		disk := &disks[i]
		if disk.Source == "" || strings.HasPrefix(disk.Identity, platform.NetworkIdentity) {
			continue
		}
		id, err := d.identifyDisk(ctx, disk)
		switch {
		case err != nil:
			out = append(out, fmt.Sprintf("disk %s (%s) is not proven to be the same here: %v%s", disk.Target, disk.Source, err, explainHidden(disk.Source)))
		case id != disk.Identity && strings.HasPrefix(disk.Identity, storage.ContentIdentity):
			out = append(out, fmt.Sprintf("disk %s: the file %s has another content here: copy it from the source, or eject it (%s)",
				disk.Target, disk.Source, ejectCommand))
		case !storage.IsSameDisk(id, disk.Identity):
			out = append(out, fmt.Sprintf("disk %s: another disk has the name %s here (%s, at the source %s)", disk.Target, disk.Source, id, disk.Identity))
		}
	}
	return out
}

// identifyDisk returns the identity of a file, a block device or a pool's volume.
func (d *Libvirt) identifyDisk(ctx context.Context, disk *Disk) (string, error) {
	return lookAtStorage(ctx, d, disk, func() (string, error) {
		if disk.Pool == "" {
			return d.finder.Identify(disk)
		}
		identify := func(c *libvirt.Connect) (string, error) { return d.identifyVolume(c, disk) }
		return calls.WithConnection(d.storagePool, calls.RetryConnected(d.storagePool, identify))
	})
}

// identifyDiskCached is identifyDisk for the frequent lists of domains: it asks libvirt
// about a volume only once in infoMaxAge.
func (d *Libvirt) identifyDiskCached(ctx context.Context, disk *Disk) (string, error) {
	if disk.Pool == "" {
		return d.identifyDisk(ctx, disk)
	}
	key := [2]string{disk.Pool, disk.Source}
	d.pools.mu.Lock()
	if time.Since(d.pools.at) > infoMaxAge {
		d.pools.at, d.pools.volumes = time.Now(), map[[2]string]volumeIdentity{}
	}
	v, known := d.pools.volumes[key]
	d.pools.mu.Unlock()
	if known {
		return v.id, v.err
	}
	v.id, v.err = d.identifyDisk(ctx, disk)
	d.pools.mu.Lock()
	d.pools.volumes[key] = v
	d.pools.mu.Unlock()
	return v.id, v.err
}

func (d *Libvirt) identifyVolume(c *libvirt.Connect, disk *Disk) (string, error) {
	poolName, name := disk.Pool, disk.Source
	pool, err := c.LookupStoragePoolByName(poolName)
	if err != nil {
		return "", fmt.Errorf("storage pool %s: %w", poolName, err)
	}
	defer func() { _ = pool.Free() }() // fails only for a pool that is not one
	text, err := pool.GetXMLDesc(0)
	if err != nil {
		return "", fmt.Errorf("storage pool %s: %w", poolName, err)
	}
	var p libvirtxml.StoragePool
	if err := p.Unmarshal(text); err != nil {
		return "", fmt.Errorf("storage pool %s: %w", poolName, err)
	}
	if platform.IsNetworkPool(p.Type) && p.Source != nil {
		parts := []string{p.Type}
		for _, h := range p.Source.Host {
			parts = append(parts, h.Name+":"+h.Port)
		}
		if p.Source.Dir != nil {
			parts = append(parts, p.Source.Dir.Path)
		}
		return strings.Join(append(parts, p.Source.Name, name), "/"), nil
	}
	path, err := findVolumePath(pool, name)
	if err != nil {
		return "", fmt.Errorf("volume %s of storage pool %s: %w", name, poolName, err)
	}
	return d.finder.Identify(&Disk{Source: path, Identity: disk.Identity, ReadOnly: disk.ReadOnly})
}

func findVolumePath(pool *libvirt.StoragePool, name string) (string, error) {
	volume, err := pool.LookupStorageVolByName(name)
	if err != nil {
		return "", err
	}
	defer func() { _ = volume.Free() }() // fails only for a volume that is not one
	return volume.GetPath()
}
