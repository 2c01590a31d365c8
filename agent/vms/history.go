package vms

import (
	"encoding/binary"
	"fmt"
	"math"
	"time"

	"headroom/agent/history"
	"headroom/predict/longterm"
)

// Past is what was kept of one signal of a VM. It travels with the VM, so that the new host
// foresees the VM's next day as the old one did.
type Past struct {
	VM     string    `json:"vm"`
	Signal string    `json:"signal"`
	From   time.Time `json:"from"`
	// Means has the mean of each five minutes: the upper half of a float32, big-endian,
	// and NaN where nothing was kept. Its error is at most 0.4 %.
	Means []byte `json:"means"`
	// Peaks has the 95th percentiles of CPU demand and of traffic likewise, of the last week at most, so that it ends with
	// Means.
	Peaks []byte `json:"peaks,omitempty"`
	// CoreSpeed is that of the host that sends it.
	CoreSpeed float64 `json:"core_speed,omitempty"`
	// OlderLoad and Unmeasured are only beside the first signal. Unmeasured is when its hosts measured nothing.
	OlderLoad  *longterm.Load   `json:"older_load,omitempty"`
	Unmeasured longterm.Periods `json:"unmeasured,omitempty"`
}

const maxHistoryMeans = int(farMemory/farInterval) + 1

// historySignals are all demandSignals. The newest comes last, because an agent stops at one that it does not know.
var historySignals = []history.Signal{
	history.CPUDemand, history.CPUUsed, history.RSS, history.DiskRead, history.DiskWrite, history.NetRx, history.NetTx, history.DiskDemand,
	history.StorageRx, history.StorageTx,
}

// ReadPast reads what was kept of a VM: as much as the far forecasters learn from.
func ReadPast(h History, vm string, now time.Time) ([]Past, error) {
	var out []Past
	to := now.Truncate(farInterval)
	points := signalPoints{}
	err := h.RangeSignals(points, vm, historySignals, to.Add(-farMemory), to, farInterval)
	for _, signal := range historySignals {
		if len(points[signal]) > 0 {
			out = append(out, newHistory(vm, signal, points[signal]))
		}
	}
	return out, err
}

func newHistory(vm string, signal history.Signal, points []history.Point) Past {
	p := Past{VM: vm, Signal: signal.String(), From: points[0].At}
	for _, point := range points {
		slot := int(point.At.Sub(p.From) / farInterval)
		for len(p.Means) < 2*slot {
			p.Means, p.Peaks = appendMean(p.Means, math.NaN()), appendMean(p.Peaks, math.NaN())
		}
		p.Means, p.Peaks = appendMean(p.Means, point.Mean), appendMean(p.Peaks, point.P95)
	}
	if p.Peaks = p.Peaks[max(0, len(p.Peaks)-2*weekSteps):]; signal == history.RSS || signal == history.CPUUsed {
		p.Peaks = nil
	}
	return p
}

// appendMean appends the upper half of a float32, rounded to the nearest.
func appendMean(b []byte, v float64) []byte {
	bits := math.Float32bits(float32(v))
	if !math.IsNaN(v) {
		bits += 1 << 15
	}
	return binary.BigEndian.AppendUint16(b, uint16(bits>>16))
}

// Points returns the signal, and a point for each mean that is known.
func (p Past) Points() (history.Signal, []history.Point, error) {
	signal, err := history.ParseSignal(p.Signal)
	if err != nil {
		return 0, nil, err
	}
	if len(p.Means) > 2*maxHistoryMeans {
		return 0, nil, fmt.Errorf("the history of %s has %d values, and at most %d are accepted", signal, len(p.Means)/2, maxHistoryMeans)
	}
	var points []history.Point
	for i := range len(p.Means) / 2 {
		v := meanAt(p.Means, i)
		if math.IsNaN(v) {
			continue
		}
		peak := v
		if k := i - len(p.Means)/2 + len(p.Peaks)/2; k >= 0 && meanAt(p.Peaks, k) > v {
			peak = meanAt(p.Peaks, k)
		}
		points = append(points, history.Point{At: p.From.Add(time.Duration(i) * farInterval), Min: v, Mean: v, Max: peak, P95: peak, N: 1})
	}
	return signal, points, nil
}

// meanAt reads the i-th value that appendMean has written.
func meanAt(b []byte, i int) float64 {
	return float64(math.Float32frombits(uint32(binary.BigEndian.Uint16(b[2*i:])) << 16))
}
