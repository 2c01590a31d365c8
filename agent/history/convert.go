package history

import (
	"encoding/binary"
	"slices"

	"github.com/dgraph-io/badger/v4"
)

// maxConvertedPerFlush converts the history of 300 VMs within six minutes.
const maxConvertedPerFlush = 256

// conversion is the progress of moving the chunks of earlier releases from the main database to the archive.
// It is not stored: after a restart, whatever is still in the main database is moved.
type conversion struct {
	next   []byte // the key to continue at; nil: no chunk was moved yet
	isDone bool
}

// convertChunks moves some chunks to the archive. The caller holds flushMu.
func (s *Store) convertChunks() error {
	if s.conversion.isDone || !s.hasSpaceToConvert() {
		return nil
	}
	chunks, err := s.readUnconvertedChunks()
	if err != nil {
		return err
	}
	if len(chunks) == 0 {
		s.conversion.isDone = true
		if s.conversion.next != nil {
			s.db.scheduleCompaction()
		}
		return nil
	}
	if err := s.archiveChunks(chunks); err != nil {
		return err
	}
	s.conversion.next = chunks[len(chunks)-1].id.key()
	s.db.hasResidentPages.Store(true)
	s.releasePages()
	return nil
}

// hasSpaceToConvert leaves space for the compaction that frees the moved chunks. Without it they expire where they are.
func (s *Store) hasSpaceToConvert() bool {
	return checkFree(s.opt.Dir, 2*(s.opt.MinFree+s.db.sumTableSizes())) == nil
}

// readUnconvertedChunks leaves chunks of unknown tiers and VMs to Sweep.
func (s *Store) readUnconvertedChunks() (chunks []archivedChunk, err error) {
	from := s.conversion.next
	if from == nil {
		from = tierPrefix(prefixChunk, minArchivedStep)
	}
	err = s.db.View(func(txn *badger.Txn) error {
		it := txn.NewIterator(badger.IteratorOptions{Prefix: []byte{prefixChunk}})
		defer it.Close()
		for it.Seek(from); it.Valid() && len(chunks) < maxConvertedPerFlush; it.Next() {
			id, isKnown := s.identifyChunk(it.Item().Key())
			tier := slices.Index(s.steps, id.step)
			if !isKnown || tier < 0 {
				continue
			}
			value, err := it.Item().ValueCopy(nil)
			if err != nil {
				return err
			}
			chunks = append(chunks, archivedChunk{tier: s.opt.Tiers[tier], id: id, value: value})
		}
		return nil
	})
	return chunks, classifyError(err)
}

func (s *Store) identifyChunk(key []byte) (id chunkID, isKnown bool) {
	step, number, ok := splitTierKey(key)
	if !ok || len(key) != chunkKeySize {
		return chunkID{}, false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	m := s.byID[binary.BigEndian.Uint32(key[chunkKeySize-4:])]
	if m == nil {
		return chunkID{}, false
	}
	return chunkID{step, number, m.id, m.name}, true
}
