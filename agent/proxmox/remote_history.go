package proxmox

import (
	"context"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strconv"
	"time"

	"headroom/agent/recording"
	"headroom/internal/units"
)

func (n *remoteNode) recordGuest(ctx context.Context, g *guest) error {
	now := n.reader.began
	s, err := n.manager.fetchGuestStatistics(ctx, n.Name, g, true)
	if err != nil {
		return err
	}

	n.mu.Lock()
	defer n.mu.Unlock()

	out := s.record(&n.past, g)
	out.ResidentMiB = float64(g.findResidentBytes()) / units.MiB
	out.Memory.BootedAt = now.Add(-time.Duration(g.UptimeS) * time.Second)
	out.Memory.PeakMiB = s.findResidentPeak(now, g)
	out.Received = newSeries(now, func(r row) float64 { return r.NetIn.orNaN() }, s.month)
	out.Sent = newSeries(now, func(r row) float64 { return r.NetOut.orNaN() }, s.month)
	quota, _ := strconv.ParseFloat(string(n.configs[g.VMID]["cpulimit"]), 64) // 0: it has none
	if quota > 0 && !math.IsInf(quota, 1) {
		out.CPULimit = quota
	}
	n.recordPressure(out, s, g)

	age := max(out.Busy.Month.FindAge(now), out.Busy.Week.FindAge(now))
	n.historyLength = max(n.historyLength, age)
	n.monthStep = max(n.monthStep, findFirstStep(s.month))
	gaps := out.Busy.Week.SumSharedGaps(n.past.cpu.Busy.Week, now, min(age, 7*units.Day)) // in a gap of its own, it was shut off
	switch {
	case math.IsNaN(out.Cores.Week.FindLatest(now, 7*units.Day)):
		n.unrecorded = append(n.unrecorded, g.id)
		n.HasAssumedDemand = true
	case gaps > units.Day:
		n.interrupted = append(n.interrupted, g.id)
	}

	if !g.isContainer && s.hasRoughMemory(time.Time{}) {
		n.roughInMonth = append(n.roughInMonth, g.id)
	}
	if !g.isContainer && s.hasRoughMemory(now.Add(-memoryWeek)) {
		n.roughInWeek = append(n.roughInWeek, g.id)
	}

	peak := findPeak(s.peaks)
	n.manager.noteHistory(g.id, peak)
	findAllocated := func(r row) float64 {
		switch {
		case r.CPU == nil: // it was shut off
			return math.NaN()
		case g.isContainer:
			return max(peak.mib, out.ResidentMiB)
		}
		return r.MaxMemory.orNaN() / units.MiB
	}
	out.AllocatedMiB = newSeries(now, findAllocated, s.month)
	n.Guests[g.id] = out

	n.reader.request.NoteProgress(fmt.Sprintf("Reading the statistics of guest %d of %d", n.reader.readGuests.Add(1), n.reader.guests))
	return nil
}

// discardRoughMemory returns the names of the VMs whose memory use it discards, because it may be far too low.
func (n *remoteNode) discardRoughMemory(ctx context.Context) (discarded []string) {
	isMerging := slices.ContainsFunc(n.reader.nodes, func(other *remoteNode) bool { return other.status.KSM.Shared > 0 }) // a VM may have run there
	list, _ := n.manager.list.Last()
	vms := slices.DeleteFunc(slices.Clone(list.running), func(g guest) bool {
		return g.boundsMemoryUse(isMerging) && !slices.Contains(n.roughInMonth, g.id)
	})
	if len(vms) == 0 {
		return nil
	}
	statuses, _ := getFromAPI[[]monitorStatus](ctx, n.manager, n.formatAPIPath()+"/qemu?full=1") // without them, no driver is known
	for _, g := range vms {
		hasDriver := slices.ContainsFunc(statuses, func(s monitorStatus) bool { return s.PID == g.PID && s.Balloon.Free != nil })
		if recorded := n.Guests[g.id]; recorded != nil && !hasDriver {
			recorded.UsedMiB = recording.Series[float64]{}
			discarded = append(discarded, string(g.Name))
		}
	}
	return discarded
}

// recordPools reads a shared storage on each node, because each keeps its own statistics, and a new node's are short.
func (n *remoteNode) recordPools(ctx context.Context) error {
	pools, err := n.manager.StoragePools(ctx)
	for _, pool := range pools {
		rows, err := n.reader.named.fetchStatistics(ctx, n.formatAPIPath()+"/storage/"+url.PathEscape(pool.Name), monthOfMeans)
		if err != nil {
			return err
		}
		n.Pools = append(n.Pools, recording.Pool{
			Present:  pool,
			Used:     newSeries(n.reader.began, func(r row) float64 { return r.UsedSpace.orNaN() }, rows),
			Capacity: newSeries(n.reader.began, func(r row) float64 { return r.TotalSpace.orNaN() }, rows),
		})
	}
	return err
}
