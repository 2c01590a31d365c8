package simulated

import (
	"context"
	"errors"
	"os"
	"slices"

	"headroom/agent/hypervisor"
)

// PoolDir is the directory of the one storage pool that each host has.
const PoolDir = "/var/lib/libvirt/images"

var errPoolFull = errors.New("no space left in the destination's pool (simulated)")

// AddLocalDisk gives a VM a raw disk in the pool of its host. Call it before AddVM or DefineVM.
func AddLocalDisk(dom *hypervisor.Domain, bytes int64) {
	target := "vd" + string(rune('a'+len(dom.Disks)))
	image := &hypervisor.Image{Format: hypervisor.FormatRaw, Size: bytes, Allocated: bytes}
	dom.Disks = append(dom.Disks, hypervisor.Disk{Target: target, Source: PoolDir + "/" + dom.Name + "-" + target + ".raw", Image: image})
	dom.LocalDisks = "disk " + target + " is not on shared storage; move the VM with its disks (--with-disks)"
}

// SetPool gives a host a storage pool of a size in bytes. Only then do disks migrate from it and to it. Call it before
// the host's agent starts.
func (w *World) SetPool(host string, capacity int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.hosts[host].poolCapacity = capacity
}

// PruneImages deletes the stale copies that VMs have left in the pool of a host.
func (w *World) PruneImages(host string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.advanceTime()
	w.hosts[host].staleBytes = 0
}

// CountPoolOverflows returns how many migrations have failed because they would have filled a pool.
func (w *World) CountPoolOverflows() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.poolOverflows
}

// CopiesDisks reports whether the host has a pool.
func (d *Driver) CopiesDisks() bool {
	d.w.mu.Lock()
	defer d.w.mu.Unlock()
	return d.w.hosts[d.host].poolCapacity > 0
}

// FindPool returns the host's pool. A disk takes its space when its copy is complete.
func (d *Driver) FindPool(_ context.Context, dir string) (hypervisor.Pool, error) {
	d.w.mu.Lock()
	defer d.w.mu.Unlock()
	h, err := d.currentHost()
	if err != nil {
		return hypervisor.Pool{}, err
	}
	if dir != PoolDir || h.poolCapacity == 0 {
		return hypervisor.Pool{}, hypervisor.ErrNoPool
	}
	complete, _ := h.sumDisks()
	return hypervisor.Pool{Dir: dir, Key: dir, Capacity: h.poolCapacity, Free: h.poolCapacity - complete}, nil
}

// MeasureFile finds no file: the pool only counts bytes.
func (d *Driver) MeasureFile(context.Context, string) (hypervisor.FileSizes, error) {
	return hypervisor.FileSizes{}, os.ErrNotExist
}

// sumDisks returns the bytes of the disks in the host's pool, and of those that are being copied to it.
func (h *host) sumDisks() (complete, incoming int64) {
	complete = h.staleBytes
	for _, v := range slices.Concat(h.vms, h.staged) {
		if v.dom.Incoming {
			incoming += v.sumDisks()
		} else {
			complete += v.sumDisks()
		}
	}
	return complete, incoming
}

func (v *vm) sumDisks() (sum int64) {
	for _, disk := range v.dom.CopiedDisks() {
		sum += disk.Image.Allocated
	}
	return sum
}

// copyDisks sends what a tick allows of the disks, which go before the memory; w.mu is held.
func (w *World) copyDisks(m *migration) {
	if complete, incoming := m.dst.sumDisks(); complete+incoming > m.dst.poolCapacity {
		w.poolOverflows++
		w.failMigration(m, errPoolFull)
		return
	}
	m.speed = w.bandwidthOf(m)
	sent := min(m.diskRemaining, m.speed*tick.Seconds())
	m.diskRemaining -= sent
	m.sent += sent
}
