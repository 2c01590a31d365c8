package tunnel

import (
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"time"
)

// A guest waits for the destination during the switchover, and an abort waits for the mirror of its disks. The kernel
// gives a dead peer a quarter of an hour, and a Linux guest gives its disk 30 seconds.
const (
	watchInterval = 500 * time.Millisecond
	// pingAfter is how long a destination may be quiet before its agent is asked for a sign of life.
	pingAfter = time.Second
	// mirrorSilenceLimit and memorySilenceLimit are how long it may give none, with and without disks.
	mirrorSilenceLimit = 8 * time.Second
	memorySilenceLimit = 15 * time.Second
)

// idleTimer counts the watchdog's ticks, so that time in which this agent did not run is not held against the destination.
type idleTimer struct{ ticks atomic.Int64 }

func (t *idleTimer) reset() { t.ticks.Store(0) }

func (t *idleTimer) advance() time.Duration { return time.Duration(t.ticks.Add(1)) * watchInterval }

// diskActivity follows the connection of one disk.
type diskActivity struct {
	unanswered atomic.Int64 // bytes that were sent since the last reply
}

// watchDestination ends all connections when the destination has failed. To libvirt that is the same as the death of
// an agent: it gives the migration up, and the protocol finds out where the VM is.
func (r *Route) watchDestination(silenceLimit time.Duration) {
	tick := time.NewTicker(watchInterval)
	defer tick.Stop()
	for {
		select {
		case <-r.ctx.Done():
			return
		case <-tick.C:
		}
		switch quiet := r.quiet.advance(); {
		case quiet >= silenceLimit:
			r.abort(fmt.Errorf("the destination has not answered for %s: check that host and the network", silenceLimit))
		case quiet%pingAfter == 0:
			r.wg.Go(func() { r.pingDestination(silenceLimit) })
		}
	}
}

func (r *Route) pingDestination(timeout time.Duration) {
	ctx, cancel := context.WithTimeout(r.ctx, timeout)
	defer cancel()
	if r.source.IsReachable(ctx, r.to) {
		r.quiet.reset()
	}
}

// watchDisk shows a disk to the watchdog until unwatch is called.
func (r *Route) watchDisk(disk *diskActivity) (unwatch func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.disks[disk] = true
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.disks, disk)
	}
}

// watchedWriter counts the writes that have not returned.
type watchedWriter struct {
	to      io.Writer
	pending *atomic.Int64
}

func (w watchedWriter) Write(b []byte) (int, error) {
	w.pending.Add(1)
	defer w.pending.Add(-1)
	return w.to.Write(b)
}

// AwaitsDestination reports whether the destination has yet to take some data, or to answer a disk request.
func (r *Route) AwaitsDestination() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for disk := range r.disks {
		if disk.unanswered.Load() > 0 {
			return true
		}
	}
	return r.pendingWrites.Load() > 0
}

func (r *Route) abort(why error) {
	r.noteError(why)
	r.stop()
}

// DiscardMemory drops the memory that QEMU has sent and the destination has not received, which fails the copy.
func (r *Route) DiscardMemory() { r.stopMemory() }

// CloseData ends the connections for disks and memory, which fails an incomplete copy and releases the guest's writes.
// The control connection stays, so that libvirt can clean up or finish a complete copy.
func (r *Route) CloseData() { r.stopData() }

// CloseControl ends all connections, as after a failure of the destination.
func (r *Route) CloseControl() { r.stop() }
