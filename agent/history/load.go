package history

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/dgraph-io/badger/v4"
)

// loadState reads the VMs, and restores open chunks and buckets from the logs.
func (s *Store) loadState() error {
	err := s.scan([]byte{prefixVM}, true, func(item *badger.Item) (bool, error) {
		key := item.KeyCopy(nil)
		value, err := item.ValueCopy(nil)
		var m *vm
		if err == nil {
			m, err = decodeVM(value, len(s.steps))
		}
		if err != nil || len(key) != 5 {
			s.skipCorrupt(key, err)
			return true, nil
		}
		m.id = binary.BigEndian.Uint32(key[1:])
		s.vms[m.name], s.byID[m.id] = m, m
		s.nextVM = max(s.nextVM, m.id+1)
		return true, nil
	})
	if err != nil {
		return err
	}
	if next, ok, err := s.db.get([]byte{prefixNext}); err == nil && ok && len(next) == 4 {
		s.nextVM = max(s.nextVM, binary.BigEndian.Uint32(next))
	}
	for t := range s.steps {
		if err := s.loadLogs(t); err != nil {
			return err
		}
	}
	for _, m := range s.byID {
		m.rebuildBuckets(s.steps)
		if s.isVolatile(0) {
			m.rebuildFromSecondTier(s.steps)
		}
		if m.isStored() {
			s.deactivateVM(m)
		} else {
			s.activateVM(m)
		}
	}
	return nil
}

// loadLogs restores the open chunks of a tier from its log.
func (s *Store) loadLogs(tier int) error {
	return s.scan(tierPrefix(prefixLog, s.steps[tier]), true, func(item *badger.Item) (bool, error) {
		key := item.KeyCopy(nil)
		_, number, ok := splitTierKey(key)
		value, err := item.ValueCopy(nil)
		var entries []logEntry
		if err == nil {
			entries, err = decodeLog(value)
		}
		if err != nil || !ok {
			s.skipCorrupt(key, err)
		}
		ref := logRef{sequence: uint64(number)}
		for _, e := range entries {
			// Points of VMs that were forgotten are dropped.
			if m := s.byID[e.vm]; m != nil {
				m.put(tier, e.signal, e.bucket, e.point, false)
				ref.newest = max(ref.newest, e.bucket*s.steps[tier])
			}
		}
		s.logs[tier] = append(s.logs[tier], ref)
		s.sequence[tier] = max(s.sequence[tier], ref.sequence)
		return true, nil
	})
}

// encodeVM encodes the entry of a VM: the time of its newest sample, its signals and its
// name.
func encodeVM(m *vm) []byte {
	b := binary.AppendUvarint(nil, uint64(m.last))
	b = binary.AppendUvarint(b, m.signalMask())
	return encodeFrame(frameVM, append(b, m.name...))
}

// decodeVM is the inverse of encodeVM. It ignores unknown signals.
func decodeVM(value []byte, tiers int) (*vm, error) {
	payload, err := decodeFrame(frameVM, value, maxName+32)
	if err != nil {
		return nil, err
	}
	r := &payloadReader{b: payload}
	m := &vm{last: int64(r.readUvarint(uint64(maxBucket))), openChunks: make([][]*openChunk, tiers)}
	mask := r.readUvarint(math.MaxUint64)
	if r.err == nil && (len(r.b) == 0 || len(r.b) > maxName) {
		r.setError("VM name of %d bytes", len(r.b))
	}
	if r.err != nil {
		return nil, r.err
	}
	m.name, m.savedLast = string(slices.Clone(r.b)), m.last
	for sig := range numSignals {
		if sig > 0 && mask&(1<<sig) != 0 {
			m.series[sig] = &series{buckets: make([]accumulator, tiers)}
		}
	}
	return m, nil
}
