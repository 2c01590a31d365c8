package history

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/bits"
	"slices"
)

const (
	// sealDelay is how long after its end an open chunk is written, in steps of the finest
	// tier. All its buckets are complete by then.
	sealDelay = 3
	// maxSealedPerFlush spreads the work, because the chunks of all VMs end together.
	maxSealedPerFlush = 64
	// If a VM has more than maxOpenChunks in a tier, the oldest are written. If that fails,
	// those beyond maxOpenChunksInMemory are dropped. Normally there are at most two.
	maxOpenChunks, maxOpenChunksInMemory = 4, 8
	// maxLogs is the number of log values in a tier from which all open chunks are written.
	maxLogs = 4096
	// idleSeconds is how often the chunks of VMs that have ended are written. Batches let the archive close in between.
	idleSeconds = 600
	// maxUnsavedSeconds is how far the time in a VM's stored entry may lag behind its newest sample.
	maxUnsavedSeconds = 3600
)

// Flush writes what was appended since the last Flush. After an error the next Flush tries
// again; only if that goes on for long are points dropped.
func (s *Store) Flush() error {
	s.flushMu.Lock()
	defer s.flushMu.Unlock()
	err := s.flush()
	s.reportFlush(err)
	return err
}

func (s *Store) flush() error {
	promises := s.listNewPromises()
	entries, newVMs, err := s.collectChanges()
	if err != nil {
		return err
	}
	if err := s.db.checkSpace(); err != nil {
		s.restoreChanges(entries, newVMs)
		return fmt.Errorf("history flush: %w", err)
	}
	if err := s.writeLogs(entries, newVMs); err != nil {
		s.restoreChanges(entries, newVMs)
		return fmt.Errorf("history flush: %w", err)
	}
	if err := s.sealChunks(); err != nil {
		s.dropExcessChunks()
		return fmt.Errorf("history seal: %w", err)
	}
	if err := s.savePromises(promises); err != nil {
		return fmt.Errorf("history flush: %w", err)
	}
	if err := s.trimLogs(); err != nil {
		return fmt.Errorf("history trim: %w", err)
	}
	if now := s.opt.Now(); now.Sub(s.synced) >= s.opt.SyncEvery || now.Before(s.synced) {
		s.synced = now
		if err := s.Sync(); err != nil {
			return err
		}
	}
	if err := s.db.reserveBlocks(); err != nil {
		return err
	}
	return errors.Join(s.convertChunks(), s.archive.closeIdlePartitions(s.opt.Now()), s.db.compactIfDue())
}

// collectChanges returns the points that are not in the log, by tier, and the VMs whose
// entry has to be written.
func (s *Store) collectChanges() (entries [][]logEntry, changed []*vm, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, nil, errClosed
	}
	now := s.opt.Now().Unix()
	entries = make([][]logEntry, len(s.steps))
	ids := make([]uint32, 0, len(s.active))
	for id, m := range s.active {
		if m.isStored() {
			s.deactivateVM(m)
			continue
		}
		ids = append(ids, id)
	}
	slices.Sort(ids)
	for _, id := range ids {
		m := s.byID[id]
		m.closeIdle(s.steps, now)
		for signal := range Signal(numSignals) {
			m.snapshotFinest(signal)
		}
		if m.savedLast < 0 || m.last-m.savedLast >= maxUnsavedSeconds {
			changed = append(changed, m)
			m.savedLast = m.last
		}
		for t := range m.openChunks {
			if s.isVolatile(t) {
				m.markLogged(t)
			}
			entries[t] = m.takeUnlogged(t, entries[t])
		}
	}
	return entries, changed, nil
}

// takeUnlogged appends the points of a tier that are not in the log to out, and marks them
// as logged.
func (v *vm) takeUnlogged(tier int, out []logEntry) []logEntry {
	for _, h := range v.openChunks[tier] {
		for sig := range h.unlogged {
			finder := pointFinder{packed: h.cols[sig]}
			for w := range h.unlogged[sig] {
				for set := h.unlogged[sig][w]; set != 0; set &= set - 1 {
					slot := uint8(w*64 + bits.TrailingZeros64(set))
					out = append(out, logEntry{v.id, Signal(sig), h.chunk*chunkPoints + int64(slot), finder.findPoint(slot)})
				}
				h.unlogged[sig][w] = 0
			}
		}
	}
	return out
}

// restoreChanges undoes collectChanges after a write that failed. It drops the oldest chunks
// if there are too many.
func (s *Store) restoreChanges(entries [][]logEntry, changed []*vm) {
	defer s.dropExcessChunks()
	s.mu.Lock()
	defer s.mu.Unlock()
	for t := range entries {
		for _, e := range entries[t] {
			if m := s.byID[e.vm]; m != nil {
				slot := e.bucket % chunkPoints
				m.openChunk(t, e.bucket/chunkPoints).unlogged[e.signal][slot/64] |= 1 << (slot % 64)
			}
		}
	}
	for _, m := range changed {
		m.savedLast = -1
	}
}

// dropExcessChunks drops the oldest open chunks if too many could not be written.
func (s *Store) dropExcessChunks() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range s.active {
		for t, heads := range m.openChunks {
			for len(heads) > maxOpenChunksInMemory {
				for _, c := range heads[0].cols {
					if c != nil {
						s.counts.lost.Add(uint64(c.count))
					}
				}
				s.notePoint(m, heads[0].chunk*chunkPoints*s.steps[t])
				heads = slices.Delete(heads, 0, 1)
			}
			m.openChunks[t] = heads
		}
	}
}

// writeLogs writes the entries of VMs, and points to the log.
func (s *Store) writeLogs(entries [][]logEntry, changed []*vm) error {
	if err := s.deleteBrokenPromises(); err != nil {
		return err
	}
	wb := s.db.NewWriteBatch()
	defer wb.Cancel()
	for _, m := range changed {
		s.mu.Lock()
		value, next := encodeVM(m), s.nextVM
		s.mu.Unlock()
		if err := wb.Set(vmKey(m.id), value); err != nil {
			return classifyError(err)
		}
		if err := wb.Set([]byte{prefixNext}, binary.BigEndian.AppendUint32(nil, next)); err != nil {
			return classifyError(err)
		}
	}
	if len(changed) > 0 {
		if err := wb.Set([]byte{prefixKeeper}, nil); err != nil {
			return classifyError(err)
		}
	}
	type written struct {
		tier int
		ref  logRef
	}
	var refs []written
	for t, all := range entries {
		for part := range slices.Chunk(all, maxLogEntries) {
			ref := logRef{sequence: s.sequence[t] + 1}
			for _, e := range part {
				ref.newest = max(ref.newest, e.bucket*s.steps[t])
			}
			s.sequence[t]++
			if err := wb.Set(logKey(s.steps[t], ref.sequence), encodeLog(part)); err != nil {
				return classifyError(err)
			}
			refs = append(refs, written{t, ref})
		}
	}
	if err := wb.Flush(); err != nil {
		return classifyError(err)
	}
	for _, r := range refs {
		s.logs[r.tier] = append(s.logs[r.tier], r.ref)
	}
	return nil
}

// sealedChunk is an open chunk that is being written.
type sealedChunk struct {
	vm      *vm
	tier    int
	source  *openChunk
	changes uint64
	cols    columns
}

// sealChunks writes the open chunks that have ended. Late samples are merged with what was
// written before.
func (s *Store) sealChunks() error {
	if work := s.copySealable(); len(work) > 0 {
		return s.writeChunks(work)
	}
	return nil
}

// writeChunks writes chunks, and removes them from memory unless they changed meanwhile.
func (s *Store) writeChunks(work []sealedChunk) error {
	if err := s.deleteBrokenPromises(); err != nil {
		return err
	}
	wb := s.db.NewWriteBatch()
	defer wb.Cancel()
	var archived []archivedChunk
	for i := range work {
		w := &work[i]
		id := chunkID{s.steps[w.tier], w.source.chunk, w.vm.id, w.vm.name}
		stored, err := s.readChunk(id, nil)
		if err != nil {
			return err
		}
		points := 0
		for sig := range w.cols {
			w.cols[sig] = mergeColumns(stored[sig], w.cols[sig])
			if w.cols[sig] != nil {
				points += len(w.cols[sig].slots)
			}
		}
		value := encodeChunk(&w.cols)
		switch {
		case s.isVolatile(w.tier):
			s.volatile.put(id.key(), value, s.opt.Tiers[0], s.opt.Now())
		case id.step >= minArchivedStep:
			archived = append(archived, archivedChunk{tier: s.opt.Tiers[w.tier], id: id, value: value})
		default:
			if err := wb.Set(id.key(), value); err != nil {
				return classifyError(err)
			}
		}
		s.counts.sealedBytes.Add(uint64(len(value)))
		s.counts.sealedPoints.Add(uint64(points))
	}
	if err := wb.Flush(); err != nil {
		return classifyError(err)
	}
	if err := s.archiveChunks(archived); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, w := range work {
		if w.source.changes == w.changes { // else a late sample came, and it is written again
			w.vm.openChunks[w.tier] = slices.DeleteFunc(w.vm.openChunks[w.tier], func(h *openChunk) bool { return h == w.source })
		}
	}
	return nil
}

// mergeColumns merges two columns, of which either may be nil.
func mergeColumns(stored, fresh *column) *column {
	if stored == nil || fresh == nil {
		if fresh == nil {
			return stored
		}
		return fresh
	}
	stored.merge(fresh)
	return stored
}

func (s *Store) hasChunkEnded(tier int, chunk, now int64) bool {
	return (chunk+1)*chunkPoints*s.steps[tier]+sealDelay*s.steps[0] <= now
}

// copySealable copies the open chunks that have ended or are too many, and those of idle VMs.
func (s *Store) copySealable() []sealedChunk {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.opt.Now().Unix()
	all := slices.ContainsFunc(s.logs, func(refs []logRef) bool { return len(refs) > maxLogs })
	var out []sealedChunk
	for _, m := range s.active {
		isIdle := m.last < now-now%idleSeconds-idleSeconds/2 && !m.hasOpenBucket()
		for t, heads := range m.openChunks {
			for i, h := range heads {
				isDue := isIdle || s.hasChunkEnded(t, h.chunk, now) || len(heads)-i > maxOpenChunks
				isUrgent := all || h.bypassesLog
				if !h.isLogged() || !isUrgent && (!isDue || len(out) >= maxSealedPerFlush) {
					continue
				}
				w := sealedChunk{vm: m, tier: t, source: h, changes: h.changes}
				for sig, c := range h.cols {
					if c != nil {
						w.cols[sig] = c.unpack()
					}
				}
				out = append(out, w)
			}
		}
	}
	return out
}

// trimLogs deletes log values whose points are all in stored chunks. In the finest logged tier it
// keeps those from which open buckets of coarser tiers would be restored.
func (s *Store) trimLogs() error {
	var keys [][]byte
	s.mu.Lock()
	for t := range s.logs {
		keep := s.logNeededFrom(t)
		s.logs[t] = slices.DeleteFunc(s.logs[t], func(r logRef) bool {
			if r.newest >= keep {
				return false
			}
			keys = append(keys, logKey(s.steps[t], r.sequence))
			return true
		})
	}
	s.mu.Unlock()
	if len(keys) == 0 {
		return nil
	}
	return s.deleteKeys(keys)
}

// logNeededFrom returns the time from which on a tier's log is needed, in Unix seconds.
func (s *Store) logNeededFrom(tier int) int64 {
	from := int64(math.MaxInt64)
	for _, m := range s.active {
		if h := m.openChunks[tier]; len(h) > 0 {
			from = min(from, h[0].chunk*chunkPoints*s.steps[tier])
		}
		if tier > 0 && !s.isVolatile(tier-1) {
			continue
		}
		for _, ser := range m.series {
			if ser == nil {
				continue
			}
			for t := tier + 1; t < len(s.steps); t++ {
				if a := &ser.buckets[t]; a.open {
					from = min(from, a.bucket*s.steps[t])
				}
			}
		}
	}
	return from
}
