package habits

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/history"
	"headroom/agent/internal/analysis/usage"
	"headroom/internal/longterm"
)

// kindNote is that of the records with a note.
const kindNote = "guest-note"

// Store is a history.Store.
type Store interface {
	Range(k history.Key, from, to time.Time, step time.Duration) ([]history.Point, error)
	RangeStep(from time.Time, step time.Duration) time.Duration
}

var _ Store = (*history.Store)(nil)

// note has what the series of this host do not tell about a guest. The JSON form is stored.
type note struct {
	// ReceivedLoad came from its last host.
	ReceivedLoad *longterm.Load `json:"received_load,omitempty"`
	// LeftAt is when it last migrated away.
	LeftAt time.Time `json:"left_at,omitzero"`
}

// ReceiveLoad keeps what the last host of a guest knew, in this host's cores.
func (k *Keeper) ReceiveLoad(id string, load *longterm.Load) {
	k.changeNote(id, func(n *note) { n.ReceivedLoad = load })
}

// NoteDeparture takes the place from a guest that has migrated away, by whichever tool.
func (k *Keeper) NoteDeparture(id string) {
	k.changeNote(id, func(n *note) { n.LeftAt = time.Now() })
}

func (k *Keeper) changeNote(id string, change func(*note)) {
	if k.notes == nil {
		return
	}

	k.noting.Lock()
	defer k.noting.Unlock()

	n := k.readNote(id)
	change(&n)
	if value, err := json.Marshal(n); err == nil {
		_ = k.notes.PutRecord(kindNote, time.Now(), id, value) // the history reports its own failures
	}
	k.Relearn(id)
}

// readNote returns an empty note if none can be read.
func (k *Keeper) readNote(id string) note {
	if k.notes == nil {
		return note{}
	}

	var n note
	record, _, err := k.notes.Record(kindNote, id)
	if err != nil || json.Unmarshal(record.Value, &n) != nil {
		return note{}
	}
	return n
}

// learnGuest returns what could be read, also after an error.
func (k *Keeper) learnGuest(e usage.Entry, now time.Time) *guest {
	n := k.readNote(e.ID)
	from := now.Add(-longterm.LoadWindow)
	length := k.opts.Store.RangeStep(from, api.ImportStep)
	samples, errDemand := k.readDemand(e.ID, from, now)
	memoryMiB, errMemory := k.findMemory(&e, now)
	if err := errors.Join(errDemand, errMemory); err != nil {
		k.opts.Logger.Warn("cannot read the usual hours and older peaks of a guest", "vm", e.Name, "err", err)
	}

	return &guest{
		entry: e, learnedAt: now, memoryMiB: memoryMiB,
		habit:   longterm.LearnHabit(samples, length, now),
		load:    longterm.LearnLoad(samples, length, n.ReceivedLoad, now),
		hasLeft: !e.IsRunning && n.LeftAt.Add(departureSlack).After(e.LastSeen),
	}
}

// readDemand takes the use for the demand in older and in imported history. An import may have zeros for a guest that was off.
func (k *Keeper) readDemand(id string, from, to time.Time) ([]longterm.Sample, error) {
	samples := map[int64]longterm.Sample{}
	var errs []error
	for _, signal := range []history.Signal{history.CPUUsed, history.CPUDemand} {
		points, err := k.opts.Store.Range(history.Key{VM: id, Signal: signal}, from, to, api.ImportStep)
		errs = append(errs, err)
		for _, p := range points {
			if p.Max > 0 {
				samples[p.At.Unix()] = longterm.Sample{At: p.At, Cores: p.Mean}
			}
		}
	}

	sorted := slices.SortedFunc(maps.Values(samples), func(a, b longterm.Sample) int { return a.At.Compare(b.At) })
	return sorted, errors.Join(errs...)
}

// findMemory returns the ordinary memory that a guest takes when it starts: the size of a VM, and the peak of a container.
func (k *Keeper) findMemory(e *usage.Entry, now time.Time) (float64, error) {
	size := e.LatestSize().MemoryMiB
	if e.HasHugePages {
		return 0, nil
	}
	if !e.IsContainer {
		return size, nil
	}

	points, err := k.opts.Store.Range(history.Key{VM: e.ID, Signal: history.RSS}, now.Add(-longterm.HoursWindow), now, api.ImportStep)
	peak := 0.0
	for _, p := range points {
		peak = max(peak, p.Max)
	}
	return cmp.Or(peak, size), err
}
