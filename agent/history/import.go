package history

import (
	"errors"
	"fmt"
	"time"
)

// importedStep is the usual time between imported points.
const importedStep = 5 * time.Minute

// Import adds points that another host kept of a series, to the coarsest tier and all others of five minutes or more. Where this
// store has a point already, the one of more samples stays. It returns ErrBadSample, and
// adds nothing, if a point is no valid sample or lies in the future. It keeps Mean and P95.
func (s *Store) Import(k Key, points []Point) error {
	now := s.opt.Now()
	values := make([]point, len(points))
	for i, p := range points {
		mean, ok := quantize(k.Signal, p.Mean)
		if !k.Signal.Valid() || !ok || p.At.Unix() < 0 || p.At.After(now) {
			return fmt.Errorf("import %v = %v at %v: %w", k, p.Mean, p.At, ErrBadSample)
		}
		values[i] = point{mean, mean, mean, mean, 1}
		if peak, ok := quantize(k.Signal, p.P95); ok && peak > mean {
			values[i].max, values[i].p95 = peak, peak
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return errClosed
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
	for _, p := range points {
		s.notePoint(m, p.At.Unix())
	}
	for i, tier := range s.opt.Tiers {
		if tier.Step >= importedStep || i == len(s.steps)-1 {
			s.importIntoTier(m, k.Signal, i, points, values)
		}
	}
	return nil
}

// Commit returns when all imports so far are on the disk.
func (s *Store) Commit() error {
	if err := s.Flush(); err != nil {
		return err
	}

	return s.Sync()
}

// importIntoTier stores the quantized values of points. Successive ones in the same bucket are averaged. The caller holds mu.
func (s *Store) importIntoTier(m *vm, signal Signal, tier int, points []Point, values []point) {
	now := s.opt.Now()
	oldest := now.Add(-s.opt.Tiers[tier].Keep)
	var sum accumulator
	for i, p := range points {
		if !p.At.After(oldest) {
			continue
		}
		bucket := p.At.Unix() / s.steps[tier]
		sum.open = sum.open && sum.bucket == bucket
		sum.add(bucket, values[i])
		value := sum.summarize()
		value.p95, value.n = value.max, 1 // as one sample, it yields to this host's measurements
		chunk := bucket / chunkPoints
		hasEnded := s.hasChunkEnded(tier, chunk, now.Unix())
		m.put(tier, signal, bucket, value, !hasEnded)
		if hasEnded {
			m.openChunk(tier, chunk).bypassesLog = true
		}
		m.last = max(m.last, p.At.Unix())
	}
}

// findOrAddVM returns the VM with a name, and marks it as active. It adds one that is not known.
func (s *Store) findOrAddVM(name string) (*vm, error) {
	if m := s.vms[name]; m != nil {
		s.activateVM(m)
		return m, nil
	}
	return s.addVM(name)
}
