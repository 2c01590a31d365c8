package history

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/dgraph-io/badger/v4"
)

// maxJournalValue is the largest value in a journal, in bytes.
const maxJournalValue = 64 << 10

// Journal stores the state of migrations. Changes are on the disk when Put and Delete
// return. All methods may be called concurrently.
type Journal struct {
	db *database
}

// OpenJournal opens or creates the journal in dir. It returns an error if the journal is
// damaged, because the safety of VMs depends on it, and ErrLocked if another process has it
// open.
func OpenJournal(dir string) (*Journal, error) {
	// The free space is enough for the record that ends a migration.
	tune := databaseOptions{memTable: 1 << 20, sync: true, minFree: 8 << 20}
	db, err := openDatabase(dir, tune, slog.Default())
	if err != nil {
		return nil, fmt.Errorf("journal: %w", err)
	}
	return &Journal{db: db}, nil
}

// Put sets the value of key. The key has 1 to 512 bytes, the value at most 64 KiB. After
// ErrDiskFull the journal is unchanged.
func (j *Journal) Put(key string, value []byte) error {
	if len(key) == 0 || len(key) > maxName || len(value) > maxJournalValue {
		return fmt.Errorf("journal put %.64q of %d bytes: %w", key, len(value), ErrTooLarge)
	}
	return j.update("put", key, func(txn *badger.Txn) error {
		return txn.Set([]byte(key), encodeFrame(frameJournal, value))
	})
}

// Delete deletes key, if it exists.
func (j *Journal) Delete(key string) error {
	if len(key) == 0 {
		return nil
	}
	return j.update("delete", key, func(txn *badger.Txn) error { return txn.Delete([]byte(key)) })
}

func (j *Journal) update(what, key string, fn func(*badger.Txn) error) error {
	err := j.db.checkSpace()
	if err == nil {
		// A migration must be able to end even so: the journal only takes more room than it needs.
		if err := j.db.compactIfDue(); err != nil {
			slog.Warn("the journal is not compacted", "err", err)
		}
		err = classifyError(j.db.Update(fn))
	}
	if err == nil {
		// Badger may have created a new log.
		err = j.db.reserveBlocks()
	}
	if err != nil {
		return fmt.Errorf("journal %s %q: %w", what, key, err)
	}
	return nil
}

// Get returns the value of key; ok is false if there is none. A damaged value is an error
// that wraps ErrCorrupt.
func (j *Journal) Get(key string) (value []byte, ok bool, err error) {
	if key == "" {
		return nil, false, nil
	}
	raw, ok, err := j.db.get([]byte(key))
	if err == nil && ok {
		value, err = decodeFrame(frameJournal, raw, maxJournalValue)
	}
	if err != nil {
		return nil, false, fmt.Errorf("journal get %q: %w", key, err)
	}
	return value, ok, nil
}

// Each calls fn for every record, in the order of the keys, until fn returns an error. It
// skips damaged records, and returns an error with their keys at the end. fn may keep value,
// and must not call the Journal.
func (j *Journal) Each(fn func(key string, value []byte) error) error {
	var damaged []error
	err := j.db.View(func(txn *badger.Txn) error {
		it := txn.NewIterator(badger.DefaultIteratorOptions)
		defer it.Close()
		for it.Rewind(); it.Valid(); it.Next() {
			key := string(it.Item().KeyCopy(nil))
			raw, err := it.Item().ValueCopy(nil)
			if err == nil {
				raw, err = decodeFrame(frameJournal, raw, maxJournalValue)
			}
			if err != nil {
				damaged = append(damaged, fmt.Errorf("journal record %q: %w", key, err))
				continue
			}
			if err := fn(key, raw); err != nil {
				return err
			}
		}
		return nil
	})
	return errors.Join(classifyError(err), errors.Join(damaged...))
}

// Close closes the journal. On a full disk it returns ErrDiskFull; then nothing is lost, but
// the directory stays locked until the process ends.
func (j *Journal) Close() error { return j.db.close() }
