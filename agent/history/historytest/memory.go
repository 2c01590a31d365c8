package historytest

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"headroom/agent/history"
)

// Journal is a journal in memory. The zero value is ready to use.
type Journal struct {
	mu   sync.Mutex
	data map[string][]byte
	err  error
}

// Fail makes all further calls fail with err, or succeed again if err is nil.
func (j *Journal) Fail(err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.err = err
}

// Put stores value under key.
func (j *Journal) Put(key string, value []byte) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.err != nil {
		return j.err
	}
	if j.data == nil {
		j.data = map[string][]byte{}
	}
	j.data[key] = slices.Clone(value)
	return nil
}

// PutUrgent is Put. This journal has no reserve.
func (j *Journal) PutUrgent(key string, value []byte) error { return j.Put(key, value) }

// CheckSpace returns the error of Fail.
func (j *Journal) CheckSpace() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.err
}

// Delete removes key.
func (j *Journal) Delete(key string) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.err == nil {
		delete(j.data, key)
	}
	return j.err
}

// Each calls fn for every record.
func (j *Journal) Each(fn func(key string, value []byte) error) error {
	j.mu.Lock()
	data, err := maps.Clone(j.data), j.err
	j.mu.Unlock()
	if err != nil {
		return err
	}
	for key, value := range data {
		if err := fn(key, value); err != nil {
			return err
		}
	}
	return nil
}

// Store is a history in memory that keeps records and blobs. Its time series are
// functions of time. The zero value is ready to use.
type Store struct {
	mu      sync.Mutex
	series  map[history.Key]func(time.Time) float64
	points  map[history.Key][]history.Point
	blobs   map[string][]byte
	records []history.Record            // oldest first
	synced  []history.Record            // those that a power failure leaves
	changes map[string]history.Revision // by VM
	clock   *history.Clock
	err     error
}

// Clock returns the same clock each time.
func (s *Store) Clock() *history.Clock {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.clock == nil {
		s.clock = history.NewSystemClock()
	}
	return s.clock
}

// SetClock replaces the result of Clock.
func (s *Store) SetClock(clock *history.Clock) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clock = clock
}

// Commit is Sync.
func (s *Store) Commit() error { return s.Sync() }

// Fail makes all further writes fail with err, or succeed again if err is nil.
func (s *Store) Fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = err
}

// Append does nothing.
func (s *Store) Append(time.Time, history.Key, float64) error { return nil }

// SetSeries makes fn the time series of k, for all times.
func (s *Store) SetSeries(k history.Key, fn func(time.Time) float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.series == nil {
		s.series = map[history.Key]func(time.Time) float64{}
	}
	s.series[k] = fn
	s.countChange(k.VM)
}

// countChange gives a VM another revision. The caller holds mu.
func (s *Store) countChange(vm string) {
	if s.changes == nil {
		s.changes = map[string]history.Revision{}
	}
	s.changes[vm]++
}

// FindSettled is as in history.Store, but nothing expires.
func (s *Store) FindSettled(vm string) history.Settled {
	s.mu.Lock()
	defer s.mu.Unlock()
	return history.Settled{Revision: 1 + s.changes[vm], From: time.Unix(0, 0), Until: time.Now().Add(-2 * recorderStep).Truncate(time.Hour)}
}

// Import keeps points, for Range.
func (s *Store) Import(k history.Key, points []history.Point) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.points == nil {
		s.points = map[history.Key][]history.Point{}
	}
	s.points[k] = points
	s.countChange(k.VM)
	return s.err
}

// Range returns the points of a time series that SetSeries has set, or those of the last
// Import. Other series have none.
func (s *Store) Range(k history.Key, from, to time.Time, step time.Duration) (points []history.Point, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fn := s.series[k]
	if fn == nil {
		for _, p := range s.points[k] {
			if !p.At.Before(from) && p.At.Before(to) {
				points = append(points, p)
			}
		}
		return points, s.err
	}
	for at := from.Truncate(step); at.Before(to); at = at.Add(step) {
		v := fn(at)
		points = append(points, history.Point{At: at, Min: v, Mean: v, Max: v, P95: v, N: 1})
	}
	return points, s.err
}

// RangeSignals is Range for several signals.
func (s *Store) RangeSignals(points map[history.Signal][]history.Point, vm string, signals []history.Signal,
	from, to time.Time, step time.Duration) error {
	return RangeEach(s.Range, points, vm, signals, from, to, step)
}

// RangeEach implements RangeSignals for a store with its own Range.
func RangeEach(read func(k history.Key, from, to time.Time, step time.Duration) ([]history.Point, error),
	points map[history.Signal][]history.Point, vm string, signals []history.Signal, from, to time.Time, step time.Duration) error {
	clear(points)
	for _, signal := range signals {
		stored, err := read(history.Key{VM: vm, Signal: signal}, from, to, step)
		if err != nil {
			return err
		}
		points[signal] = slices.Clone(stored)
	}
	return nil
}

// Forget deletes the time series of a VM.
func (s *Store) Forget(vm string) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.countChange(vm)
	maps.DeleteFunc(s.series, func(k history.Key, _ func(time.Time) float64) bool { return k.VM == vm })
	maps.DeleteFunc(s.points, func(k history.Key, _ []history.Point) bool { return k.VM == vm })
	return s.err
}

// RangeStep returns step, because the series have no resolution of their own.
func (s *Store) RangeStep(_ time.Time, step time.Duration) time.Duration { return step }

// Sync keeps the records for LosePower.
func (s *Store) Sync() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil {
		s.synced = slices.Clone(s.records)
	}
	return s.err
}

// LosePower forgets what has happened to the records since the last Sync.
func (s *Store) LosePower() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.records = slices.Clone(s.synced)
}

// PutRecord keeps a record, and replaces one of the same kind and ID.
func (s *Store) PutRecord(kind string, at time.Time, id string, value []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil {
		return s.err
	}
	if i := slices.IndexFunc(s.records, func(old history.Record) bool { return old.Kind == kind && old.ID == id }); i >= 0 {
		s.records[i].Value = value
		return nil
	}
	s.records = append(s.records, history.Record{Kind: kind, At: at, ID: id, Value: value})
	return nil
}

// Records returns the records of a kind before the given one, or, if the time is zero, the
// latest ones, newest first.
func (s *Store) Records(kind string, before time.Time, id string, limit int) ([]history.Record, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []history.Record
	for i := len(s.records) - 1; i >= 0; i-- {
		r := &s.records[i]
		if r.Kind == kind && (before.IsZero() || r.At.Before(before) || r.At.Equal(before) && r.ID < id) {
			out = append(out, s.records[i])
		}
	}
	slices.SortFunc(out, func(a, b history.Record) int { return cmp.Or(b.At.Compare(a.At), cmp.Compare(b.ID, a.ID)) })
	return out[:min(len(out), max(0, limit))], nil
}

// PutBlob keeps a blob.
func (s *Store) PutBlob(name string, value []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.blobs == nil {
		s.blobs = map[string][]byte{}
	}
	s.blobs[name] = value
	return s.err
}

// Blob returns a blob, and whether there is one.
func (s *Store) Blob(name string) ([]byte, bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b, ok := s.blobs[name]
	return b, ok, nil
}

// ListBlobs returns the names that begin with prefix, in order.
func (s *Store) ListBlobs(prefix string) ([]string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.blobs)), func(name string) bool { return !strings.HasPrefix(name, prefix) }), nil
}

// DeleteBlobs deletes the blobs whose names begin with prefix.
func (s *Store) DeleteBlobs(prefix string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.blobs, func(name string, _ []byte) bool { return strings.HasPrefix(name, prefix) })
	return s.err
}

// Stats returns nothing.
func (s *Store) Stats() history.Stats { return history.Stats{} }

// Err is why writes fail, or nil.
func (s *Store) Err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

// Run waits until ctx ends.
func (s *Store) Run(ctx context.Context) { <-ctx.Done() }

// Record returns one record, and whether there is one.
func (s *Store) Record(kind, id string) (history.Record, bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	i := slices.IndexFunc(s.records, func(r history.Record) bool { return r.Kind == kind && r.ID == id })
	if i < 0 {
		return history.Record{}, false, nil
	}
	return s.records[i], true, nil
}
