package proxmox

import (
	"context"
	"math"
	"net/url"
	"time"

	"headroom/agent/host"
	"headroom/agent/recording"
	"headroom/internal/units"
)

// This file reads the statistics of nodes and guests, for an assessment and for an agent's import alike. The node that
// is asked answers from its own files, which begin when it joined.

const (
	monthOfMeans = "cf=AVERAGE&timeframe=month"
	monthOfPeaks = "cf=MAX&timeframe=month"
	weekOfPeaks  = "cf=MAX&timeframe=week"
	// longestRow is the step of a month in version 8.
	longestRow = 12 * time.Hour
	// maxRowStep is the longest step that still shows the course of a day.
	maxRowStep = time.Hour
)

// orNaN returns NaN for a figure that is absent or absurd.
func (n *number) orNaN() float64 {
	if n == nil || *n < 0 || *n > 1<<60 {
		return math.NaN()
	}
	return float64(*n)
}

func (r row) findBusy() recording.Threads {
	return recording.Threads(min(1, r.CPU.orNaN()) * r.CPUs.orNaN())
}
func (r row) findUsedMiB() float64 { return r.Used.orNaN() / units.MiB }

// findNodeMiB needs a row from assumeZFSCache.
func (r row) findNodeMiB() float64 {
	return max(0, r.NodeMemory.orNaN()-r.ZFSCache.orNaN()) / units.MiB
}

// newSeries returns one figure of some lists of rows, of which each replaces the earlier ones. Rows only exist for
// complete steps, so the latest figure lasts until now unless it is stale.
func newSeries[Unit ~float64](now time.Time, figureOf func(row) Unit, lists ...[]row) recording.Series[Unit] {
	series := recording.NewSeries(now, Unit(math.NaN()))
	for _, rows := range lists {
		for i := 1; i < len(rows); i++ {
			from, to, value := rows[i-1].Time.asTime(), rows[i].Time.asTime(), figureOf(rows[i])
			length := to.Sub(from)
			if length <= 0 || length > longestRow || math.IsNaN(float64(value)) {
				continue
			}
			if now.Sub(to) <= 2*length {
				to = now.Add(units.Day)
			}
			series.Set(from, to, value)
		}
	}
	return series
}

// findFirstStep may return that of version 8 on a node that was upgraded since.
func findFirstStep(rows []row) time.Duration {
	if len(rows) < 2 {
		return 0
	}
	return rows[1].Time.asTime().Sub(rows[0].Time.asTime())
}

// needsFinerRows reports whether the latest rows are missing, or too long to show the course of a day.
func needsFinerRows(rows []row) bool {
	return len(rows) < 2 || findFirstStep(rows[len(rows)-2:]) > maxRowStep
}

// isDetailed reports whether all rows show the course of a day. The first ones do not in the month after an upgrade from version 8.
func isDetailed(rows []row) bool { return len(rows) >= 2 && findLongestStep(rows) <= maxRowStep }

// meanRows are those of a node or a guest. week and day are only read if the longer timeframe is too coarse.
type meanRows struct{ month, week, day []row }

// fetchMeans leaves out the figures before a time.
func (m *Manager) fetchMeans(ctx context.Context, path string, since number) (means meanRows, err error) {
	means.month, err = m.fetchRows(ctx, statisticsRequest{path, monthOfMeans, since})
	if err != nil || isDetailed(means.month) {
		return means, err
	}

	means.week, err = m.fetchRows(ctx, statisticsRequest{path, "cf=AVERAGE&timeframe=week", since})
	if err != nil || !needsFinerRows(means.week) { // otherwise single minutes would replace the means of half hours
		return means, err
	}

	means.day, err = m.fetchRows(ctx, statisticsRequest{path, "cf=AVERAGE&timeframe=day", since})
	return means, err
}

func (r meanRows) listBusy(now time.Time) recording.Tiers[recording.Threads] {
	var month, week recording.Series[recording.Threads]
	switch {
	case isDetailed(r.month):
		month = newSeries(now, row.findBusy, r.month)
		week = month
	case needsFinerRows(r.month):
		month = newSeries(now, row.findBusy, r.month)
		week = newSeries(now, row.findBusy, r.week, r.day)
	default: // the node was upgraded in this month
		month = newSeries(now, row.findBusy, mergeRows(r.month, findLongestStep(r.month)))
		week = newSeries(now, row.findBusy, r.month, r.week)
	}
	return recording.Tiers[recording.Threads]{Month: month, Week: week}
}

// nodeStatistics are the past of one node, whichever guests it had.
type nodeStatistics struct {
	at      time.Time
	cpu     recording.CPU
	usedMiB recording.Series[float64]
}

func formatNodePath(name string) string { return "/nodes/" + url.PathEscape(name) }

func (m *Manager) fetchNodeStatistics(ctx context.Context, name string, hardware *host.CPU, now time.Time) (nodeStatistics, error) {
	means, err := m.fetchMeans(ctx, formatNodePath(name), 0)
	cpu := recording.NewCPU(hardware, means.listBusy(now))
	return nodeStatistics{at: now, cpu: cpu, usedMiB: newSeries(now, row.findNodeMiB, assumeZFSCache(means.month))}, err
}

// guestStatistics are the rows of a guest since its creation.
type guestStatistics struct {
	meanRows
	// peaks are those of a month for a VM whose size is judged, and otherwise those of a week.
	peaks []row
}

func (m *Manager) fetchGuestStatistics(ctx context.Context, node string, g *guest, withMeans bool) (s guestStatistics, _ error) {
	path := guestPath(node, g.reference())
	created, err := m.findCreation(ctx, g, m.detailsOf(g.id).config)
	if err == nil && withMeans {
		s.meanRows, err = m.fetchMeans(ctx, path, created)
	}

	switch {
	case err != nil:
	case g.isContainer, m.isRemote() && m.remote.reader.request.ReportPeriod == 0:
		s.peaks, err = m.fetchRows(ctx, statisticsRequest{path, weekOfPeaks, created})
	default:
		s.peaks, err = m.fetchRows(ctx, statisticsRequest{path, monthOfPeaks, created})
	}
	return s, err
}

// record converts the rows. A VM without peaks is taken to need its whole size, since its means would make it look oversized.
func (s guestStatistics) record(node *nodeStatistics, g *guest) *recording.Guest {
	out := &recording.Guest{Busy: s.listBusy(node.at), UsedMiB: newSeries(node.at, row.findUsedMiB, s.month)}
	out.Cores = node.cpu.ConvertThreads(out.Busy)

	switch {
	case g.isContainer:
	case len(s.peaks) == 0:
		out.PeakBusy = recording.NewSeries(node.at, recording.Threads(g.CPUs))
		out.PeakMiB = recording.NewSeries(node.at, float64(g.Memory)/units.MiB)
	default:
		out.PeakBusy = newSeries(node.at, row.findBusy, s.peaks)
		out.PeakMiB = newSeries(node.at, row.findUsedMiB, s.peaks)
	}
	return out
}

// boundsMemoryUse reports whether a VM's "mem" is an upper bound of its use even without a balloon driver. Version 9
// then records what the VM occupies, less what KSM has merged. Version 8 records its size times the resident share of
// QEMU's address space.
func (g *guest) boundsMemoryUse(isMerging bool) bool { return g.HostMemory > 0 && !isMerging }

// memoryPeak is the most memory that Proxmox VE has seen a container use.
type memoryPeak struct {
	mib float64
	at  time.Time
}

func findPeak(rows []row) (peak memoryPeak) {
	for _, r := range rows {
		if r.findUsedMiB() >= peak.mib {
			peak = memoryPeak{mib: r.findUsedMiB(), at: r.Time.asTime()}
		}
	}
	return peak
}

// recentMiB returns 0 once the peak is a week old.
func (p memoryPeak) recentMiB() float64 {
	if time.Since(p.at) > 7*units.Day {
		return 0
	}
	return p.mib
}
