package history

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"
	"time"

	"github.com/dgraph-io/badger/v4"
)

// Limits of records and blobs in bytes, before compression.
const (
	maxKind   = 64
	maxRecord = 256 << 10
	maxBlob   = 4 << 20
	// maxStored is the largest frame. Badger would put larger ones into its value log.
	maxStored = 1000 << 10
)

// maxListed is the largest number of records that Records returns.
const maxListed = 10_000

// Record is a stored decision or migration.
type Record struct {
	Kind  string
	At    time.Time
	ID    string
	Value []byte
}

// PutRecord stores a record. It replaces the one with the same kind and ID, even if the time
// differs, but keeps a time that is in the future: a clock that is behind must not age a record.
// kind has 1 to 64 bytes, id 1 to 512, value at most 256 KiB. After a power failure
// those since the last [Store.Sync] may be missing.
func (s *Store) PutRecord(kind string, at time.Time, id string, value []byte) error {
	if kind == "" || len(kind) > maxKind || id == "" || len(id) > maxName || len(value) > maxRecord || at.UnixNano() < 0 {
		return fmt.Errorf("record %.64q %.64q of %d bytes: %w", kind, id, len(value), errTooLarge)
	}
	framed := encodeFrame(frameRecord, value)
	index := indexKey(kind, id)
	stamp := binary.BigEndian.AppendUint64(nil, uint64(at.UnixNano()))
	err := s.db.checkSpace()
	if err == nil {
		err = classifyError(s.db.Update(func(txn *badger.Txn) error {
			if old, err := txn.Get(index); err == nil {
				before, err := old.ValueCopy(nil)
				if err == nil && len(before) == 8 && s.isInFuture(decodeStamp(before)) {
					at, stamp = decodeStamp(before), before
				}
				if err == nil && len(before) == 8 && string(before) != string(stamp) {
					if err := txn.Delete(append(append(recordPrefix(prefixRecord, kind), before...), id...)); err != nil {
						return err
					}
				}
			}
			if err := txn.Set(index, stamp); err != nil {
				return err
			}
			return txn.Set(recordKey(kind, at, id), framed)
		}))
	}
	if err != nil {
		return fmt.Errorf("record %q %q: %w", kind, id, err)
	}
	return nil
}

func decodeStamp(stamp []byte) time.Time {
	return time.Unix(0, int64(binary.BigEndian.Uint64(stamp))).UTC()
}

func (s *Store) isInFuture(at time.Time) bool { return at.After(s.opt.Now().Add(futureMargin)) }

// Sync returns when all records are on the disk. A busy disk may take seconds.
func (s *Store) Sync() error {
	if err := s.db.Sync(); err != nil {
		return fmt.Errorf("history sync: %w", classifyError(err))
	}
	return nil
}

// Records returns at most limit records of a kind, newest first. It begins after the record
// with the time before and the given ID, or, if the time is zero, with the newest one. A limit
// of 0 means 10000, which is also the maximum. Damaged records are skipped and counted.
func (s *Store) Records(kind string, before time.Time, id string, limit int) ([]Record, error) {
	if kind == "" || len(kind) > maxKind || len(id) > maxName {
		return nil, fmt.Errorf("records %.64q: %w", kind, errTooLarge)
	}
	if limit <= 0 || limit > maxListed {
		limit = maxListed
	}
	var out []Record
	prefix := recordPrefix(prefixRecord, kind)
	first := append(append([]byte{}, prefix...), 0xff)
	if !before.IsZero() {
		first = recordKey(kind, before, id)
	}
	err := s.db.View(func(txn *badger.Txn) error {
		// A reverse iterator reads ahead beyond its prefix. The prefix keeps it out of the tables of deleted chunks.
		it := txn.NewIterator(badger.IteratorOptions{Prefix: prefix, Reverse: true})
		defer it.Close()
		// A reverse iterator begins at the last key that is not greater.
		for it.Seek(first); it.ValidForPrefix(prefix) && len(out) < limit; it.Next() {
			key := it.Item().KeyCopy(nil)
			_, at, id, ok := splitRecordKey(key)
			if bytes.Equal(key, first) {
				continue
			}
			value, err := it.Item().ValueCopy(nil)
			if err == nil {
				value, err = decodeFrame(frameRecord, value, maxRecord)
			}
			if err != nil || !ok {
				s.skipCorrupt(key, err)
				continue
			}
			out = append(out, Record{kind, at, id, value})
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("records %q: %w", kind, classifyError(err))
	}
	return out, nil
}

// Record returns the record with an ID; ok is false if there is none, or if it is damaged.
func (s *Store) Record(kind, id string) (r Record, ok bool, err error) {
	if kind == "" || len(kind) > maxKind || id == "" || len(id) > maxName {
		return Record{}, false, nil
	}
	stamp, ok, err := s.db.get(indexKey(kind, id))
	if err != nil || !ok || len(stamp) != 8 {
		return Record{}, false, err
	}
	at := decodeStamp(stamp)
	value, ok, err := s.readFramed(frameRecord, recordKey(kind, at, id), maxRecord)
	return Record{kind, at, id, value}, ok, err
}

// readFramed returns the payload of a stored frame; ok is false if there is none, or if it is
// damaged.
func (s *Store) readFramed(t frameType, key []byte, limit int) (value []byte, ok bool, err error) {
	raw, ok, err := s.db.get(key)
	if err != nil || !ok {
		return nil, false, err
	}
	if value, err = decodeFrame(t, raw, limit); err != nil {
		s.skipCorrupt(key, err)
		return nil, false, nil
	}
	return value, true, nil
}

// PutBlob sets the value for a name, such as the state of a forecaster. The name has 1 to 512
// bytes, the value at most 4 MiB and about 1 MB after compression.
func (s *Store) PutBlob(name string, value []byte) error {
	if name == "" || len(name) > maxName || len(value) > maxBlob {
		return fmt.Errorf("blob %.64q of %d bytes: %w", name, len(value), errTooLarge)
	}
	framed := encodeFrame(frameBlob, value)
	if len(framed) > maxStored {
		return fmt.Errorf("blob %q of %d bytes when compressed: %w", name, len(framed), errTooLarge)
	}
	err := s.db.checkSpace()
	if err == nil {
		err = classifyError(s.db.Update(func(txn *badger.Txn) error { return txn.Set(blobKey(name), framed) }))
	}
	if err != nil {
		return fmt.Errorf("blob %q: %w", name, err)
	}
	return nil
}

// Blob returns the value for a name; ok is false if there is none, or if it is damaged.
func (s *Store) Blob(name string) (value []byte, ok bool, err error) {
	if name == "" || len(name) > maxName {
		return nil, false, nil
	}
	return s.readFramed(frameBlob, blobKey(name), maxBlob)
}

// ListBlobs returns the names that begin with prefix, in order.
func (s *Store) ListBlobs(prefix string) (names []string, _ error) {
	err := s.scanKeys(blobKey(prefix), func(key []byte) { names = append(names, string(key[1:])) })
	return names, err
}

// DeleteBlobs deletes all blobs whose names begin with prefix, which must not be empty.
func (s *Store) DeleteBlobs(prefix string) error {
	if strings.TrimSpace(prefix) == "" {
		return fmt.Errorf("delete blobs of an empty prefix: %w", ErrBadSample)
	}
	var keys [][]byte
	if err := s.scanKeys(blobKey(prefix), func(key []byte) { keys = append(keys, key) }); err != nil {
		return err
	}
	return s.deleteKeys(keys)
}
