package hypervisor

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
	"libvirt.org/go/libvirt"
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
		pid := d.pids.findProcess(name, id)
		if pid == 0 {
			return
		}
		status := statusFile{path: filepath.Join(d.o.RunDir, name+".xml")}
		mayWait := status.hasSPICE()
		select {
		case <-stopped: // for the last pages
		case <-ctx.Done():
			return
		}
		tick := time.NewTicker(exitInterval)
		defer tick.Stop()
		for !d.pids.isExiting(pid) {
			if mayWait && status.isConfirmed() {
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
		if migratedAway(d.o.LogDir, name) {
			left()
		}
	}()
	return func() {
		cancel()
		forget()
		<-done
	}
}

// exitingFlag is PF_EXITING in the flags of a thread (include/linux/sched.h). A thread with it
// never returns from the kernel.
const exitingFlag = 0x4

// isExiting reports whether all threads of a process are ending, or have ended.
func (t *pidTable) isExiting(pid int) bool {
	dir := filepath.Join(t.procDir, strconv.Itoa(pid))
	if !isThreadExiting(dir) { // that of QEMU's main loop, which ends the others
		return false
	}
	threads, err := os.ReadDir(filepath.Join(dir, "task"))
	if err != nil {
		return isGone(err)
	}
	for _, thread := range threads {
		if !isThreadExiting(filepath.Join(dir, "task", thread.Name())) {
			return false
		}
	}
	return true
}

// isGone reports whether a file of /proc could not be read because its process has ended.
func isGone(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ESRCH) }

// isThreadExiting reads the stat file in the folder of a thread.
func isThreadExiting(dir string) bool {
	b, err := os.ReadFile(filepath.Join(dir, "stat"))
	if err != nil {
		return isGone(err)
	}
	const flags = 6 // place after the name, which may have spaces
	fields := bytes.Fields(b[bytes.LastIndexByte(b, ')')+1:])
	if len(fields) <= flags {
		return false
	}
	n, err := strconv.ParseUint(string(fields[flags]), 10, 32)
	return err == nil && n&exitingFlag != 0
}
