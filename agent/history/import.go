package history

import (
	"errors"
	"fmt"
)

// Import adds points that another host kept of a series, to the coarsest tier. Where this
// store has a point already, the one of more samples stays. It returns ErrBadSample, and
// adds nothing, if a point is no valid sample or lies in the future. It keeps Mean and P95.
func (s *Store) Import(k Key, points []Point) error {
	tier := len(s.steps) - 1
	now := s.opt.Now()
	buckets, values := make([]int64, len(points)), make([]point, len(points))
	for i, p := range points {
		mean, ok := quantize(k.Signal, p.Mean)
		if !k.Signal.Valid() || !ok || p.At.Unix() < 0 || p.At.After(now) {
			return fmt.Errorf("import %v = %v at %v: %w", k, p.Mean, p.At, ErrBadSample)
		}
		buckets[i] = p.At.Unix() / s.steps[tier]
		values[i] = point{mean, mean, mean, mean, 1}
		if peak, ok := quantize(k.Signal, p.P95); ok && peak > mean {
			values[i].max, values[i].p95 = peak, peak
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return ErrClosed
	}
	if errors.Is(s.lastErr, ErrDiskFull) { // the next flush would drop most of the points
		return fmt.Errorf("import %v: %w", k, s.lastErr)
	}
	m, err := s.findOrAddVM(k.VM)
	if err != nil {
		return err
	}
	if m.series[k.Signal] == nil {
		m.series[k.Signal] = &series{buckets: make([]accumulator, len(s.steps))}
	}
	m.savedLast = -1
	oldest := now.Add(-s.opt.Tiers[tier].Keep)
	for i, p := range points {
		if !p.At.After(oldest) {
			continue
		}
		chunk := buckets[i] / chunkPoints
		hasEnded := s.hasChunkEnded(tier, chunk, now.Unix())
		m.put(tier, k.Signal, buckets[i], values[i], !hasEnded)
		if hasEnded {
			m.openChunk(tier, chunk).bypassesLog = true
		}
		m.last = max(m.last, p.At.Unix())
	}
	return nil
}

// findOrAddVM returns the VM with a name, and marks it as active. It adds one that is not known.
func (s *Store) findOrAddVM(name string) (*vm, error) {
	if m := s.vms[name]; m != nil {
		s.active[m.id] = m
		return m, nil
	}
	return s.addVM(name)
}
