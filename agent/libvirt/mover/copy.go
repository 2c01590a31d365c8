package mover

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"headroom/agent/libvirt/hypervisor"
	"headroom/agent/migration"
	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/negotiate"
)

// progressInterval is how often the progress of a copy is read.
const progressInterval = time.Second

// watchCopy submits the progress of a copy until end is called.
func (m *Manager) watchCopy(ctx context.Context, vm planner.VMID, route *Route) (end func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		tick := time.NewTicker(progressInterval)
		defer tick.Stop()
		advancedAt := m.opts.Since()
		for {
			select {
			case <-tick.C:
			case <-ctx.Done():
				return
			case <-m.stopped: // the migration goes on, and the next agent watches it
				return
			}
			p, err := m.opts.Hypervisor.Progress(ctx, string(vm))
			if err == nil && p.Active {
				m.submit(task{vm: vm, progress: &p})
			}
			cause := m.explainWait(ctx, vm, findWait(&p, err, route))
			if cause != waitsForNothing && ctx.Err() == nil {
				m.submit(task{vm: vm, overdue: &overdueCopy{cause: cause, waited: m.opts.Since() - advancedAt}})
			} else {
				advancedAt = m.opts.Since()
			}
		}
	}()
	return func() {
		cancel()
		<-done
	}
}

// copyProgress is what checkProgress remembers of a copy.
type copyProgress struct {
	attempt     planner.Attempt
	sent        uint64
	speed       float64       // bytes/s
	sentAt      time.Duration // when sent changed last
	convergedAt time.Duration // when the copy last came nearer to its end
	excusedAt   time.Duration // when other copies last explained its lack of progress

	mirror mirrorProgress

	pass      uint64
	passStart uint64 // sent when this pass was first seen
	passBytes uint64 // to send in this pass; after patientPasses, in the shortest one
	notLess   int    // so many passes in a row, up to this one, had as much to send as passBytes
}

// checkProgress aborts a copy that has made no progress for Options.NoProgress: it has
// sent nothing, or the VM writes as fast as the network carries.
func (m *Manager) checkProgress(ctx context.Context, vm planner.VMID, p hypervisor.JobProgress) error {
	s := m.sources[vm]
	if s.Phase != negotiate.PhaseMigrating {
		return nil
	}
	if s.Cancelled { // libvirt ignores an abort that arrives before its job has begun
		return m.stepSource(ctx, vm, negotiate.Cancel{VM: vm, Reason: s.Failure})
	}
	if p.Total == 0 {
		return nil
	}
	now := m.opts.Since()
	c := m.progress[vm]
	if c == nil || c.attempt != s.Record.Attempt {
		c = &copyProgress{attempt: s.Record.Attempt, sent: p.Sent, sentAt: now, convergedAt: now}
		m.progress[vm] = c
	}
	c.update(&p, m.opts.AutoConverge || s.Record.Tuning.AllowThrottling, now)
	why := m.explainStall(&s.Record, c, &p, now)
	if why == "" {
		return nil
	}
	for _, other := range m.listOtherCopies(vm) { // they get more bandwidth now
		other.excusedAt = now
	}
	m.raiseAlarm(migration.RoleSource, s.Record.To, negotiate.Alarm{VM: vm, Text: why, Until: negotiate.UntilMigrated})
	return m.stepSource(ctx, vm, negotiate.Cancel{VM: vm, Reason: why})
}

// update takes a reading. QEMU copies in passes, and each one sends what the VM wrote during the one
// before. So what remains nears zero at the end of each pass and then jumps, also in a copy that converges.
// Only the passes become shorter then. One that does not may come of a burst of the VM, two in a row do not.
func (c *copyProgress) update(p *hypervisor.JobProgress, mayThrottle bool, now time.Duration) {
	c.updatePass(p)
	c.speed = p.BytesPerSecond
	if p.Sent != c.sent {
		if c.speed == 0 && now > c.sentAt && p.Sent > c.sent { // QEMU reports no speed while it copies disks
			c.speed = float64(p.Sent-c.sent) / (now - c.sentAt).Seconds()
		}
		c.sent, c.sentAt = p.Sent, now
	}
	if isMirroring(p) {
		if c.mirror.addReading(p) {
			c.convergedAt = now
		}
		return
	}
	// During the first pass, QEMU does not know yet how fast the VM writes.
	// With auto-converge it slows the VM down a little more after every second pass.
	maySlowDown := mayThrottle && p.Throttle < maxThrottle
	isOutrun := p.BytesPerSecond > 0 && p.DirtyRate >= p.BytesPerSecond
	if maySlowDown || !isOutrun && c.notLess < 2 {
		c.convergedAt = now
	}
}

// explainStall returns why a copy has to be aborted, or "" if it may go on.
func (m *Manager) explainStall(r *negotiate.SourceRecord, c *copyProgress, p *hypervisor.JobProgress, now time.Duration) string {
	if m.opts.NoProgress <= 0 {
		return ""
	}
	if idle := now - c.sentAt; idle >= m.opts.NoProgress {
		return fmt.Sprintf("the copy has sent nothing for %s and is aborted. Check the network to %s", idle.Round(time.Second), r.To)
	}
	others := m.listOtherCopies(r.VM)
	linkSpeed, isOtherConverging := c.speed, false
	for _, other := range others {
		linkSpeed += other.speed
		isOtherConverging = isOtherConverging || now-other.convergedAt <= 2*progressInterval
	}
	if m.opts.BandwidthMiBs > 0 {
		linkSpeed = min(linkSpeed, m.opts.BandwidthMiBs*(1<<20))
	}
	mayConvergeAlone := len(others) > 0 && p.DirtyRate < linkSpeed
	if mayConvergeAlone && isOtherConverging {
		c.excusedAt = now
	}
	// A pass that fits into the allowed downtime takes at most that long, and so does the downtime itself.
	patience := m.opts.NoProgress + hypervisor.MaxDowntimePass*r.Tuning.MaxDowntime
	stalled := now - max(c.convergedAt, c.excusedAt)
	switch {
	case stalled < patience:
		return ""
	case mayConvergeAlone:
		return fmt.Sprintf("%d copies share the link and none converges, so this one is aborted. "+
			"Migrate the VM again when the others have ended", len(others)+1)
	case isMirroring(p):
		return fmt.Sprintf("the copy of its disks does not converge and is aborted: for %s the VM has written as fast as the network "+
			"carries it (%s). Migrate it when it writes less, or shut it down and use --offline",
			stalled.Round(time.Second), units.FormatCopySpeed(c.speed))
	}
	remedy := "--allow-throttling or a longer --max-downtime"
	if m.opts.AutoConverge || r.Tuning.AllowThrottling {
		remedy = "a longer --max-downtime"
	} else if r.Operator == "" {
		remedy += ", or allow migration.auto_converge and restart the agent"
	}
	return fmt.Sprintf("the copy does not converge and is aborted: for %s the VM has changed its memory as fast as "+
		"the network carries it (%s). Migrate or drain with %s", stalled.Round(time.Second), units.FormatCopySpeed(c.speed), remedy)
}

// listOtherCopies returns the running copies that share this host's link with the copy of a VM.
func (m *Manager) listOtherCopies(vm planner.VMID) []*copyProgress {
	var others []*copyProgress
	for id, c := range m.progress {
		if s := m.sources[id]; id != vm && s.Phase == negotiate.PhaseMigrating && !s.Cancelled {
			others = append(others, c)
		}
	}
	return others
}

// measureAborted ends the copy time of a failed migration with its last byte, so that an outage is not
// learned as a slow link. c is nil if the copy has never reported progress.
func (c *copyProgress) measureAborted(r *migration.Result, t *timeline) {
	if r.Outcome == negotiate.OutcomeMoved {
		return
	}
	if c == nil || c.attempt != t.attempt {
		r.CopyTime = 0
		if r.Bytes > 0 { // of files, before libvirt began
			r.CopyTime = t.done - t.started
		}
		return
	}
	r.CopyTime = c.sentAt - t.started
	r.Bytes = cmp.Or(r.Bytes, c.sent)
}

// maxThrottle is the most that QEMU takes from the virtual CPUs, in percent.
const maxThrottle = 99

// minPassGain is by how much a pass must shrink the rest, as a share of what it has sent. With auto-converge,
// QEMU 10 counts a pass every five seconds, so a pass may send only a small part of the rest.
const minPassGain = 0.05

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
	gain := float64(c.passBytes) - float64(size)
	if c.pass > 0 && gain <= minPassGain*float64(min(c.passBytes, p.Sent-c.passStart)) {
		c.notLess++
	} else {
		c.notLess = 0
	}
	if c.pass > 0 && p.Pass > patientPasses {
		size = min(size, c.passBytes)
	}
	c.pass, c.passBytes = p.Pass, size
	c.passStart = p.Sent
}
