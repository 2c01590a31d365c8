package history

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/dgraph-io/badger/v4"
)

// maxSwept is the largest number of keys of one kind that a sweep deletes.
const maxSwept = 100_000

// Sweep deletes chunks and records that are too old, and VMs without samples. Run calls it.
func (s *Store) Sweep() error {
	now := s.newExpiry()
	var keys [][]byte
	var err error
	for _, find := range []func(*expiry) ([][]byte, error){s.oldChunks, s.oldLogs, s.oldRecords} {
		found, findErr := find(now)
		keys, err = append(keys, found...), errors.Join(err, findErr)
	}
	if err == nil {
		err = errors.Join(s.deleteKeys(keys), s.deleteOldPeriods(s.newExpiry()))
	}
	if err != nil {
		return fmt.Errorf("history sweep: %w", err)
	}
	for _, name := range s.oldVMs(now) {
		if err := s.Forget(name); err != nil {
			return fmt.Errorf("history sweep: %w", err)
		}
	}
	return nil
}

func (s *Store) deleteOldPeriods(now *expiry) error {
	s.flushMu.Lock()
	defer s.flushMu.Unlock()
	if s.db.IsClosed() {
		return errClosed
	}
	return s.archive.deletePeriods(func(p period) bool { return !now.keepsChunks(p) })
}

// findPresentChunks returns the first and the last chunk of a tier that is current by the host's clock.
func (s *Store) findPresentChunks(tier int) (first, last int64) {
	now, length := s.opt.Now(), s.steps[tier]*chunkPoints
	return max(0, now.Add(-s.opt.Tiers[tier].Keep).Unix()) / length, max(0, now.Add(futureMargin).Unix()) / length
}

// oldChunks returns the keys of the chunks to delete. Keys are sorted by step and time, so
// that it can skip the chunks to keep.
func (s *Store) oldChunks(now *expiry) ([][]byte, error) {
	var keys [][]byte
	err := classifyError(s.db.View(func(txn *badger.Txn) error {
		o := badger.DefaultIteratorOptions
		o.Prefix, o.PrefetchValues = []byte{prefixChunk}, false
		it := txn.NewIterator(o)
		defer it.Close()
		var expired period
		for it.Rewind(); it.Valid() && len(keys) < maxSwept; {
			key := it.Item().KeyCopy(nil)
			step, chunk, ok := splitTierKey(key)
			span := period{step: step, first: chunk, end: chunk + 1}
			if ok && span != expired && now.keepsChunks(span) {
				it.Seek(chunkPrefix(step, span.end))
				continue
			}
			expired = span
			keys = append(keys, key)
			it.Next()
		}
		return nil
	}))
	return keys, err
}

// oldLogs returns the keys of log values of tiers that no longer exist.
func (s *Store) oldLogs(now *expiry) ([][]byte, error) {
	var keys [][]byte
	err := s.scan([]byte{prefixLog}, false, func(item *badger.Item) (bool, error) {
		key := item.KeyCopy(nil)
		step, _, ok := splitTierKey(key)
		if _, known := now.findTier(step); !ok || !known {
			keys = append(keys, key)
		}
		return len(keys) < maxSwept, nil
	})
	return keys, err
}

// oldRecords returns the keys of records that are too old or too many, and of their index
// entries.
func (s *Store) oldRecords(now *expiry) ([][]byte, error) {
	var keys [][]byte
	count := map[string]int{}
	err := s.scan([]byte{prefixRecord}, false, func(item *badger.Item) (bool, error) {
		if kind, _, _, ok := splitRecordKey(item.Key()); ok {
			count[kind]++
		}
		return true, nil
	})
	if err != nil {
		return nil, err
	}
	err = s.scan([]byte{prefixRecord}, false, func(item *badger.Item) (bool, error) {
		kind, at, id, ok := splitRecordKey(item.Key())
		if !ok || now.findAge(at, at, s.opt.KeepRecords) == ageExpired || count[kind] > s.opt.MaxRecords {
			keys = append(keys, item.KeyCopy(nil), indexKey(kind, id))
			count[kind]--
		}
		return len(keys) < maxSwept, nil
	})
	return keys, err
}

// oldVMs returns the VMs without points in any tier. If there are nearly as many VMs as there
// may be, it also returns those that have been without samples for longest, to make room.
func (s *Store) oldVMs(now *expiry) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	cutoff := now.findEarliest().Add(-s.findLongestRetention()).Unix()
	all := make([]*vm, 0, len(s.vms))
	for _, m := range s.vms {
		all = append(all, m)
	}
	slices.SortFunc(all, func(a, b *vm) int { return cmp.Compare(a.last, b.last) })
	tooMany := len(all) - s.opt.MaxVMs*3/4
	var out []string
	for i, m := range all {
		isGone := now.times[0].Sub(time.Unix(m.last, 0)).Abs() > futureMargin
		if m.last < cutoff || i < tooMany && isGone {
			out = append(out, m.name)
		}
	}
	return out
}

// otherCauses are errors that a new database would have too.
var otherCauses = []syscall.Errno{syscall.EACCES, syscall.EPERM, syscall.EROFS, syscall.EMFILE, syscall.ENFILE,
	syscall.ENOMEM, syscall.ENOTDIR, syscall.EDQUOT}

// isDamage reports whether openDatabase failed because of damaged files.
func isDamage(err error) bool {
	if errors.Is(err, errLocked) || errors.Is(err, ErrDiskFull) {
		return false
	}
	for _, e := range otherCauses {
		if errors.Is(err, e) || strings.Contains(err.Error(), e.Error()) {
			return false
		}
	}
	return true
}

// openOrReplace opens the database. If it is damaged, it moves it aside and creates a new one.
func openOrReplace(dir string, tune databaseOptions, log *slog.Logger) (db *database, damaged bool, err error) {
	db, err = openDatabase(dir, tune, log)
	if err == nil || !isDamage(err) {
		return db, false, err
	}
	if err := moveAside(dir, dir+damagedSuffix, err, log); err != nil {
		return nil, false, err
	}
	db, err = openDatabase(dir, tune, log)
	return db, true, err
}

const damagedSuffix = ".damaged"

// moveAside renames a damaged database, in place of an earlier one.
func moveAside(dir, aside string, damage error, log *slog.Logger) error {
	log.Error("the history is damaged; beginning a new one and keeping the old files", "err", damage, "database", dir, "old", aside)
	if err := os.RemoveAll(aside); err != nil {
		return errors.Join(damage, err)
	}
	if err := os.Rename(dir, aside); err != nil {
		return errors.Join(damage, err)
	}
	return nil
}
