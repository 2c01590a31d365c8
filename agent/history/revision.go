package history

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"time"

	"github.com/dgraph-io/badger/v4"
)

// settleDelay is how long after its end a bucket may still get samples in ordinary operation.
const settleDelay = 5 * time.Minute

// Revision names one state of a VM's settled history. It is random, so a crash cannot give another state the same one.
// It is zero if there is nothing to derive from.
type Revision uint64

// Settled is the part of a VM's history that gets no more samples. It only expires, or gets another Revision.
// What was derived from it may be stored, and is right for as long as the Revision is the same.
type Settled struct {
	Revision Revision
	// From is when the longest tier begins. Until is a whole hour, and zero without a Revision.
	From, Until time.Time
}

// promise says that a VM's points before a time, in Unix seconds, belong to a Revision.
type promise struct {
	revision Revision
	until    int64
}

// promiseChanges are those that the database lacks, by the VM's number. Store.mu guards them.
//
// A broken promise is deleted before the points that broke it are written, and a new one is written after the points
// that it covers. So after a crash, a promise is either true or missing.
type promiseChanges struct {
	made   map[uint32]promise
	broken map[uint32]bool
}

// FindSettled returns the settled history of a VM. An import into it ends its Revision, and so does a sample after the
// clock was set back.
func (s *Store) FindSettled(name string) Settled {
	now := s.opt.Now()
	settled := Settled{From: now.Add(-s.findLongestRetention())}
	coarsest := s.opt.Tiers[len(s.opt.Tiers)-1].Step

	s.mu.Lock()
	defer s.mu.Unlock()

	m := s.vms[name]
	if m == nil {
		return settled
	}

	settled.Until = now.Add(-settleDelay - coarsest).Truncate(time.Hour)

	if m.promise.revision == 0 {
		m.promise.revision = Revision(rand.Uint64() | 1)
	}

	if until := settled.Until.Unix(); until > m.promise.until {
		m.promise.until = until
		s.promises.made[m.id] = m.promise
	}

	settled.Revision = m.promise.revision

	return settled
}

func (s *Store) findLongestRetention() (longest time.Duration) {
	for _, tier := range s.opt.Tiers {
		longest = max(longest, tier.Keep)
	}

	return longest
}

// notePoint must be called for each change of a VM's points. The caller holds mu.
func (s *Store) notePoint(m *vm, at int64) {
	if at >= m.promise.until {
		return
	}

	m.promise = promise{}
	s.promises.broken[m.id] = true
	delete(s.promises.made, m.id)
}

// deleteBrokenPromises returns when the disk has none of them any more. The caller holds flushMu.
func (s *Store) deleteBrokenPromises() error {
	var keys [][]byte

	s.mu.Lock()
	broken := maps.Clone(s.promises.broken)
	s.mu.Unlock()

	for id := range broken {
		keys = append(keys, promiseKey(id))
	}

	if len(keys) == 0 {
		return nil
	}

	if err := s.deleteKeys(keys); err != nil {
		return err
	}

	if err := s.Sync(); err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	maps.DeleteFunc(s.promises.broken, func(id uint32, _ bool) bool { return broken[id] })

	return nil
}

func (s *Store) listNewPromises() map[uint32]promise {
	s.mu.Lock()
	defer s.mu.Unlock()

	return maps.Clone(s.promises.made)
}

// savePromises writes those that still hold. The caller holds flushMu, and has written all points that they cover.
func (s *Store) savePromises(made map[uint32]promise) error {
	if len(made) == 0 {
		return nil
	}

	current := s.listNewPromises()

	batch := s.db.NewWriteBatch()
	defer batch.Cancel()

	for id, p := range made {
		if current[id] != p {
			continue
		}

		if err := batch.Set(promiseKey(id), s.encodePromise(p)); err != nil {
			return classifyError(err)
		}
	}

	if err := batch.Flush(); err != nil {
		return classifyError(err)
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	maps.DeleteFunc(s.promises.made, func(id uint32, p promise) bool { return made[id] == p })

	return nil
}

// encodePromise includes the tiers, because others give other answers.
func (s *Store) encodePromise(p promise) []byte {
	payload := binary.AppendUvarint(nil, uint64(p.revision))
	payload = binary.AppendVarint(payload, p.until)

	return encodeFrame(framePromise, fmt.Append(payload, s.opt.Tiers))
}

// decodePromise returns false if the value is damaged, or is of other tiers.
func (s *Store) decodePromise(value []byte) (promise, bool) {
	const maxPromise = 256

	payload, err := decodeFrame(framePromise, value, maxPromise)
	r := payloadReader{b: payload}
	p := promise{revision: Revision(r.readUvarint(1<<64 - 1)), until: r.readVarint()}

	return p, err == nil && r.err == nil && string(r.b) == fmt.Sprint(s.opt.Tiers)
}

// hasForeignWrites reports whether a program that knows no revisions has changed a VM since this one last has.
func (s *Store) hasForeignWrites() (isForeign bool) {
	_ = s.db.View(func(txn *badger.Txn) error { // a missing key is no sign of one
		own, errOwn := txn.Get([]byte{prefixKeeper})
		latest, errLatest := txn.Get([]byte{prefixNext})
		isForeign = errOwn == nil && errLatest == nil && latest.Version() > own.Version()

		return nil
	})

	return isForeign
}

// loadPromises must follow loadState. The loss of a period breaks all promises, and so do the writes of another program.
func (s *Store) loadPromises(hasLostPeriod bool) error {
	s.promises = promiseChanges{made: map[uint32]promise{}, broken: map[uint32]bool{}}
	areAllBroken := hasLostPeriod || s.hasForeignWrites()

	return s.scan([]byte{prefixPromise}, true, func(item *badger.Item) (bool, error) {
		key := item.Key()
		if len(key) != len(promiseKey(0)) {
			return true, nil
		}

		id := binary.BigEndian.Uint32(key[1:])
		value, _ := item.ValueCopy(nil) // one that cannot be read is not valid
		p, isValid := s.decodePromise(value)

		if m := s.byID[id]; m != nil && isValid && !areAllBroken {
			m.promise = p
		} else {
			s.promises.broken[id] = true
		}

		return true, nil
	})
}
