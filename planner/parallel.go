package planner

import "time"

// A drain runs several migrations at once where that is faster. While one is being prepared or completed, the
// others keep the link busy. But VMs that share a link take longer each, and so dirty more memory meanwhile.

const (
	// leastSetupTime is for how long a migration leaves the link idle: QEMU starts before the copy, and exits after it.
	leastSetupTime = time.Second
	// leastSpeedup is by which factor one more concurrent migration must shorten a drain.
	leastSpeedup = 1.03
	// mostSlowdown is by which factor it may prolong the drain if the link has no more to give than one copy has measured.
	mostSlowdown = 1.1
	// sharedDirtyRatio is the highest ratio of a VM's dirty rate to its share of the link.
	sharedDirtyRatio = 0.5
)

// incomingLimit returns how many VMs a host may be receiving, including that of a need.
func (p *Policy) incomingLimit(need *Need) int {
	if need.Drain {
		return max(p.MaxIncoming, p.MaxDrainIncoming)
	}
	return p.MaxIncoming
}

// mostOutgoing returns how many migrations of the host may run at once. A bandwidth limit applies to each
// copy, so more copies than the operator has allowed would multiply it.
func (s *source) mostOutgoing() int {
	if s.h.drainCause() != CauseDrain || !s.h.followsPlan() || s.p.BandwidthLimit > 0 {
		return s.p.MaxOutgoing
	}
	return max(s.p.MaxOutgoing, s.p.MaxDrainOutgoing)
}

// outgoingLimit is mostOutgoing beside the migrations that are under way.
func (s *source) outgoingLimit() int {
	limit := s.mostOutgoing()
	for _, id := range s.h.Outgoing {
		if vm := s.h.findGuest(id); vm != nil {
			limit = s.chooseConcurrency(vm, "", limit)
		}
	}
	return limit
}

// chooseConcurrency returns with how many concurrent migrations, up to a limit, a VM leaves fastest.
func (s *source) chooseConcurrency(vm *VM, to HostID, limit int) int {
	best := min(limit, s.p.MaxOutgoing)
	if vm.CopyLimit > 0 {
		return best
	}
	measured := s.h.Learned.Link(to, *s.p).Bandwidth
	// One copy may be bound by a CPU, so several together may reach the speed of the port.
	port := max(measured, s.p.Bandwidth)
	alone, _ := s.predictDrainShare(vm, measured, 1)
	shortest := alone
	for n := best + 1; n <= limit; n++ {
		atWorst, converges := s.predictDrainShare(vm, measured, n)
		if !converges || atWorst > mostSlowdown*alone {
			break
		}
		atBest, _ := s.predictDrainShare(vm, min(port, measured*BytesPerSecond(n)), n)
		if leastSpeedup*atBest < shortest {
			best, shortest = n, atBest
		}
	}
	return best
}

// predictDrainShare returns by how many seconds a VM prolongs a drain in which n migrations share a link, and
// whether its copy then converges with a margin and without throttling.
func (s *source) predictDrainShare(vm *VM, link BytesPerSecond, n int) (seconds float64, converges bool) {
	share := link / BytesPerSecond(n)
	plan := planCopy(vm, LinkEstimate{Bandwidth: share}, &s.h.Learned, s.p)
	total := plan.time + max(leastSetupTime, s.h.Learned.SetupTime)
	return total.Seconds() / float64(n), len(plan.refusals) == 0 && plan.dirtyRate <= sharedDirtyRatio*share
}

// PredictDuration predicts how long the migrations of some steps take together. A step without a destination
// counts with a typical link.
func (k DrainCheck) PredictDuration(steps []DrainStep) time.Duration {
	s, h := *k.round.source, *k.round.h
	h.Drain.Steps = steps
	s.h = &h
	limit := min(len(steps), s.mostOutgoing())
	total := 0.0
	for _, step := range steps {
		vm := h.findGuest(step.VM)
		if vm == nil {
			continue
		}
		n := s.chooseConcurrency(vm, step.To, limit)
		link := h.Learned.Link(step.To, *s.p).Bandwidth
		if s.p.BandwidthLimit > 0 {
			link = min(h.Learned.estimateLink(step.To, s.p).Bandwidth, link*BytesPerSecond(n))
		}
		seconds, _ := s.predictDrainShare(vm, link, n)
		total += seconds
	}
	return secondsToDuration(total)
}
