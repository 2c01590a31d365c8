package hypervisor

import (
	"context"
	"path/filepath"
	"time"

	"libvirt.org/go/libvirt"

	"headroom/agent/hypervisor/internal/qemu"
)

// libvirt ends the process of a VM that has migrated, and returns when all its memory is
// free. That takes the kernel a second for some gigabytes, and libvirt looks only every 200
// ms. But the copy may run as soon as no thread of the process can run the guest any more.
//
// Before libvirt ends the process, it waits for the viewer of a SPICE console to follow the VM:
// ten seconds if that is asleep or cannot reach the destination. By then libvirt has saved that
// the destination has the VM. From that moment it refuses to resume the VM, and ends the process
// also after a restart of its own. So for such a VM that note is enough.

// exitInterval is how often a process is looked at that will end within a moment.
const exitInterval = 2 * time.Millisecond

// watchDeparture calls left when the VM has migrated and can never run here again. The caller
// must call end.
func (d *Libvirt) watchDeparture(ctx context.Context, id string, left func()) (end func()) {
	stopped, forget := d.stopped.waitFor(id)
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	done := make(chan struct{})
	go func() {
		defer close(done)
		name, err := callOnDomain(ctx, d, d.domainPool, id, "name", (*libvirt.Domain).GetName)
		if err != nil {
			return // Migrate tells the end
		}
		pid := d.pids.FindProcess(name, id)
		if pid == 0 {
			return
		}
		status := qemu.StatusFile{Path: filepath.Join(d.o.RunDir, name+".xml")}
		mayWait := status.HasSPICE()
		select {
		case <-stopped: // for the last pages
		case <-ctx.Done():
			return
		}
		tick := time.NewTicker(exitInterval)
		defer tick.Stop()
		for !d.pids.IsExiting(pid) {
			if mayWait && status.IsConfirmed() {
				left()
				return
			}
			select {
			case <-tick.C:
			case <-ctx.Done():
				return
			}
		}
		// The process may also have crashed. libvirt writes to the log before it ends one.
		if qemu.MigratedAway(d.o.LogDir, name) {
			left()
		}
	}()
	return func() {
		cancel()
		forget()
		<-done
	}
}
