package migration

import (
	"context"
	"fmt"
	"time"

	"headroom/agent/hypervisor"
	"headroom/planner/negotiate"
)

// progressInterval is how often the progress of a copy is read.
const progressInterval = time.Second

// watchCopy submits the progress of a copy until end is called.
func (m *Manager) watchCopy(ctx context.Context, vm negotiate.VMID) (end func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		tick := time.NewTicker(progressInterval)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
			case <-ctx.Done():
				return
			case <-m.stopped: // the migration goes on, and the next agent watches it
				return
			}
			if p, err := m.opts.Hypervisor.Progress(ctx, string(vm)); err == nil && p.Active {
				m.submit(task{vm: vm, progress: &p})
			}
		}
	}()
	return func() {
		cancel()
		<-done
	}
}

// checkProgress aborts a copy that has made no progress for Options.NoProgress: it has
// sent nothing, or the VM writes as fast as the network carries. QEMU copies in passes, and
// each one sends what the VM wrote during the one before. So what remains nears zero at the
// end of each pass and then jumps, also in a copy that converges. Only the passes become
// shorter then. One that does not may come of a burst of the VM, two in a row do not.
func (m *Manager) checkProgress(ctx context.Context, vm negotiate.VMID, p hypervisor.JobProgress) error {
	s := m.sources[vm]
	if s.Phase != negotiate.PhaseMigrating || m.opts.NoProgress <= 0 || p.Total == 0 {
		return nil
	}
	now := m.opts.Since()
	c := m.progress[vm]
	if c == nil || c.attempt != s.Record.Attempt {
		c = &copyProgress{attempt: s.Record.Attempt, sent: p.Sent, sentAt: now, convergedAt: now}
		m.progress[vm] = c
	}
	c.updatePass(&p)
	if p.Sent != c.sent {
		c.sent, c.sentAt = p.Sent, now
	}
	// During the first pass, QEMU does not know yet how fast the VM writes.
	// With auto-converge it slows the VM down a little more after every second pass.
	maySlowDown := m.opts.AutoConverge && p.Throttle < maxThrottle
	isOutrun := p.BytesPerSecond > 0 && p.DirtyRate >= p.BytesPerSecond
	if maySlowDown || !isOutrun && c.notLess < 2 {
		c.convergedAt = now
	}
	why := ""
	switch {
	case now-c.sentAt >= m.opts.NoProgress:
		why = fmt.Sprintf("the copy has sent nothing for %s and is aborted. Check the network to %s",
			(now - c.sentAt).Round(time.Second), s.Record.To)
	case now-c.convergedAt >= m.opts.NoProgress:
		why = fmt.Sprintf("the copy does not converge and is aborted: for %s the VM has changed its memory as fast as the network carries it (%.0f MiB/s). "+
			"Move the VM when it writes less", (now - c.convergedAt).Round(time.Second), p.BytesPerSecond/(1<<20))
		if !m.opts.AutoConverge {
			why += ", or allow migration.auto_converge and restart the agent"
		}
	default:
		return nil
	}
	if !c.reported {
		c.reported = true
		m.raiseAlarm(RoleSource, vm, s.Record.To, why)
	}
	return m.stepSource(ctx, vm, negotiate.Cancel{VM: vm, Reason: why})
}

// maxThrottle is the most that QEMU takes from the virtual CPUs, in percent.
const maxThrottle = 99

// shorterPass is what a pass may send, as a share of the one before, to count as shorter.
const shorterPass = 0.95

// patientPasses is how many passes need only be shorter than the one before. Each later one must
// be the shortest so far, or passes that go up and down would never end.
const patientPasses = 10

// updatePass notes how much the present pass has to send. It must be called before c.sent is
// updated.
func (c *copyProgress) updatePass(p *hypervisor.JobProgress) {
	if p.Pass == c.pass {
		return
	}
	size := p.Remaining + p.Sent - c.sent // at most: a part may have belonged to the pass before
	if c.pass > 0 && float64(size) >= shorterPass*float64(c.passBytes) {
		c.notLess++
	} else {
		c.notLess = 0
	}
	if c.pass > 0 && p.Pass > patientPasses {
		size = min(size, c.passBytes)
	}
	c.pass, c.passBytes = p.Pass, size
}
