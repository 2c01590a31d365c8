package libvirt

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"headroom/agent/api"
	"headroom/agent/libvirt/hypervisor"
	"headroom/agent/libvirt/images"
	"headroom/planner"
)

func (d *Driver) openCleanup(storage images.Storage) (err error) {
	a := &d.agent
	noteDeleted := func(path string) {
		a.Logger.Info("deleted a stale disk image", "path", path)
		a.Publish(api.Event{Kind: "image-deleted", Host: a.Cluster.HostName(a.ID), Text: path})
	}
	d.cleanup, err = images.OpenCleaner(images.CleanerOptions{
		Storage: storage, Keeper: d.keeper, Journal: a.Journal, Mesh: a.Mesh, Logger: a.Logger.With("part", "cleanup"),
		Hosts: a.Hosts, HostName: a.Cluster.HostName, Settle: d.settleNow, NoteDeleted: noteDeleted,
		IsSending: func() bool { return len(d.Snapshot().Outgoing) > 0 },
	})
	return err
}

// imageCleaner gives the errors of a Cleaner their status in the API.
type imageCleaner struct{ *images.Cleaner }

func (c imageCleaner) DeleteImage(ctx context.Context, path string, force bool) error {
	err := c.Cleaner.DeleteImage(ctx, path, force)
	switch {
	case errors.Is(err, images.ErrNotLeft):
		return fmt.Errorf("%w: %w; `headroom images` lists them", api.ErrNotFound, err)
	case errors.Is(err, hypervisor.ErrNoPool):
		return fmt.Errorf("%w: %w: libvirt deletes images only in its storage pools", api.ErrConflict, err)
	case err != nil:
		return fmt.Errorf("%w: %w", api.ErrConflict, err)
	}
	return nil
}

// deletionRequests has the outgoing VMs with driver.Migration.DeletesSource. The journal gets that when their copy begins,
// and a restart before then aborts the migration.
type deletionRequests struct {
	mu  sync.Mutex
	vms map[planner.VMID]bool // guarded by mu
}

// recordStart notes the request of a migration if start succeeds. A refused command must not alter a running one.
func (r *deletionRequests) recordStart(vm planner.VMID, deletesSource bool, start func() error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := start(); err != nil {
		return err
	}
	delete(r.vms, vm)
	if deletesSource {
		r.vms[vm] = true
	}
	return nil
}

// takeRequest reports whether a VM has a request, and removes it.
func (r *deletionRequests) takeRequest(vm planner.VMID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	defer delete(r.vms, vm)
	return r.vms[vm]
}
