package history

import (
	"errors"

	"github.com/dgraph-io/badger/v4"
	"golang.org/x/sys/unix"
)

// A guest may be paused until the journal has the record that ends its migration, so that record must fit on a full
// disk. The blocks of Badger's write-ahead log are allocated in advance, and a commit needs no others until that log
// is full. Ordinary writes therefore use only the first half of a log. The second half is the reserve.

const (
	// commitOverhead is the most that a commit adds to its key and value, in the log or in the memtable.
	commitOverhead = 192
	// minFreeToOverwrite is what a copy-on-write file system must have free for a commit into the reserve.
	minFreeToOverwrite = 1 << 20

	paddingKey  = "padding"
	paddingSize = 64 << 10
)

// logUse is an upper bound of what has been written to a log. Badger begins a new log whenever it opens a database.
type logUse struct {
	path  string
	bytes int64
}

func (u *logUse) addCommit(path string, size int) {
	if path != u.path {
		*u = logUse{path: path}
	}
	u.bytes += int64(size) + commitOverhead
}

// findCurrentLog returns the path of the log that Badger writes to, or "" if there is none.
func (db *database) findCurrentLog() string {
	logs := findFiles(db.dir, "*.mem")
	if len(logs) == 0 {
		return ""
	}
	return logs[len(logs)-1]
}

// CheckSpace returns ErrDiskFull if Put would.
func (j *Journal) CheckSpace() error {
	j.mu.Lock()
	defer j.mu.Unlock()

	return j.db.checkSpace()
}

// PutUrgent is Put for a record that a migration needs in order to end. On a full disk it uses the reserve. It still
// returns ErrDiskFull if the journal was opened on a full disk, or if a copy-on-write file system has no free block.
func (j *Journal) PutUrgent(key string, value []byte) error {
	return j.putThrough(key, value, j.commitUrgently)
}

// commitUrgently leaves it to the next ordinary write to restore the reserve, which would add to a guest's downtime.
func (j *Journal) commitUrgently(c change) error {
	j.mu.Lock()
	defer j.mu.Unlock()

	err := j.prepareCommit()
	if errors.Is(err, ErrDiskFull) && j.hasReserve() {
		return j.commitChange(c)
	}
	if err != nil {
		return err
	}

	if err := j.commitChange(c); err != nil {
		return err
	}
	return j.db.reserveBlocks()
}

// hasReserve reports whether the next commit needs no free block. Otherwise it could kill the process, because
// Badger writes to a mapped file.
func (j *Journal) hasReserve() bool {
	isWritable := !j.db.isWaiting.Load() && j.checkpointFile != nil
	if !isWritable || j.logUse.bytes >= journalOptions.memTable-commitOverhead {
		return false
	}

	var log unix.Stat_t
	var disk unix.Statfs_t
	if unix.Stat(j.db.findCurrentLog(), &log) != nil || unix.Statfs(j.db.dir, &disk) != nil {
		return false
	}

	isAllocated := overwritesInPlace(&disk) && !hasHoles(&log)
	return isAllocated || int64(disk.Bavail)*disk.Bsize >= minFreeToOverwrite
}

// overwritesInPlace is false for ZFS and btrfs, and for each file system that is not known.
func overwritesInPlace(disk *unix.Statfs_t) bool {
	switch disk.Type {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.TMPFS_MAGIC:
		return true
	}
	return false
}

// restoreReserve makes Badger begin a new log once half of the current one is used. Badger has no call for that, so
// the log is filled with entries that have already expired. No reader sees them, and a compaction drops them.
func (j *Journal) restoreReserve() error {
	padding := change{
		key:       []byte(paddingKey),
		valueSize: paddingSize,
		apply: func(txn *badger.Txn) error {
			entry := badger.NewEntry([]byte(paddingKey), make([]byte, paddingSize))
			entry.ExpiresAt = 1
			return txn.SetEntry(entry)
		},
	}

	for range journalOptions.memTable/paddingSize + 1 {
		if j.logUse.bytes <= journalOptions.memTable/2 {
			break
		}
		if err := j.commitChange(padding); err != nil {
			return err
		}
	}
	return nil
}
