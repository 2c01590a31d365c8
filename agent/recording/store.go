package recording

import (
	"context"
	"math"
	"slices"
	"time"

	"headroom/agent/history"
	"headroom/internal/units"
)

// Range returns the points of a signal, as history.Store does.
func (h *Host) Range(k history.Key, from, to time.Time, step time.Duration) ([]history.Point, error) {
	return h.appendPoints(nil, k, from, to, step), nil
}

// RangeSignals is Range for several signals. It reuses the slices of points.
func (h *Host) RangeSignals(points map[history.Signal][]history.Point, vm string, signals []history.Signal, from, to time.Time, step time.Duration) error {
	for signal := range points {
		points[signal] = points[signal][:0]
	}
	for _, signal := range signals {
		points[signal] = h.appendPoints(points[signal], history.Key{VM: vm, Signal: signal}, from, to, step)
	}
	return nil
}

// RangeStep returns the step of the points of Range.
func (*Host) RangeStep(_ time.Time, step time.Duration) time.Duration {
	return max(step, 5*time.Minute)
}

// RecordedStep returns the length of the recorded means. Range repeats them at a finer step.
func (*Host) RecordedStep() time.Duration { return step }

// FindSettled returns no revision, since an assessment stores nothing. From is before the start of each series.
func (h *Host) FindSettled(string) history.Settled {
	start := time.Unix(h.allocated.first*int64(step/time.Second), 0)
	return history.Settled{From: start.Add(-units.Day)} // the guests were read before their sum was made
}

func (h *Host) appendPoints(points []history.Point, k history.Key, from, to time.Time, step time.Duration) []history.Point {
	means, peaks := h.findSeries(k, from)
	if len(means.values) == 0 {
		return points
	}
	step = h.RangeStep(from, step)
	end, seconds := min(to.Unix(), time.Now().Unix()), int64(step/time.Second)
	start := from.Truncate(step).Unix()
	points = slices.Grow(points, int(min(max(0, end-start), int64(Length/time.Second))/seconds)+1)
	for second := start; second < end; second += seconds {
		at := time.Unix(second, 0)
		mean, peak := means.At(at), peaks.At(at)
		if math.IsNaN(mean) {
			continue
		}
		if k.Signal == history.CPUWait { // it is unknown, but marks the times in which a guest counts for this host
			mean = 0
		}
		if !(peak > mean) {
			peak = mean
		}
		points = append(points, history.Point{At: at, Min: mean, Mean: mean, Max: peak, P95: peak, N: int(seconds)})
	}
	return points
}

func (h *Host) findSeries(k history.Key, from time.Time) (means, peaks Series[float64]) {
	switch g := h.Guests[k.VM]; {
	case k.VM == history.HostKey && k.Signal == history.CPUDemand:
		means = h.demand.chooseSeries(from)
	case k.VM == history.HostKey && k.Signal == history.CPUUsed:
		means = h.guestsBusy.chooseSeries(from)
	case k.VM == history.HostKey && k.Signal == history.Memory:
		means = h.used
	case k.VM == history.MachineKey && k.Signal == history.CPUUsed:
		means = h.busy.chooseSeries(from)
	case k.VM == history.MachineKey && k.Signal == history.Memory:
		means = h.allocated
	case g == nil:
	case k.Signal == history.CPUDemand, k.Signal == history.CPUWait:
		means = g.Cores.chooseSeries(from)
	case k.Signal == history.CPUUsed:
		means, peaks = g.Busy.chooseSeries(from), Series[float64](g.PeakBusy)
	case k.Signal == history.LostCPU:
		means = g.CPUPressure
	case k.Signal == history.LostMemory:
		means = g.MemoryPressure
	case k.Signal == history.NetRx:
		means = g.Received
	case k.Signal == history.NetTx:
		means = g.Sent
	case k.Signal == history.Memory:
		means, peaks = g.UsedMiB, g.PeakMiB
	}
	return means, peaks
}

// discarded is the rest of a store and a journal. An assessment keeps nothing.
type discarded struct{}

func (discarded) Append(time.Time, history.Key, float64) error                     { return nil }
func (discarded) Import(history.Key, []history.Point) error                        { return nil }
func (discarded) PutBlob(string, []byte) error                                     { return nil }
func (discarded) Blob(string) ([]byte, bool, error)                                { return nil, false, nil }
func (discarded) ListBlobs(string) ([]string, error)                               { return nil, nil }
func (discarded) DeleteBlobs(string) error                                         { return nil }
func (discarded) PutRecord(string, time.Time, string, []byte) error                { return nil }
func (discarded) Records(string, time.Time, string, int) ([]history.Record, error) { return nil, nil }
func (discarded) Record(string, string) (none history.Record, _ bool, _ error) {
	return none, false, nil
}
func (discarded) Forget(string) error                   { return nil }
func (discarded) Sync() error                           { return nil }
func (discarded) Stats() history.Stats                  { return history.Stats{} }
func (discarded) Err() error                            { return nil }
func (discarded) Run(context.Context)                   {}
func (discarded) Put(string, []byte) error              { return nil }
func (discarded) Delete(string) error                   { return nil }
func (discarded) PutUrgent(string, []byte) error        { return nil }
func (discarded) CheckSpace() error                     { return nil }
func (discarded) Each(func(string, []byte) error) error { return nil }

// Commit has nothing to write.
func (discarded) Commit() error { return nil }

// Clock returns one that has not jumped.
func (discarded) Clock() *history.Clock { return history.NewSystemClock() }
