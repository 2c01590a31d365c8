package history

import (
	"fmt"
	"slices"

	"github.com/dgraph-io/badger/v4"
)

// Badger adds a table to level 0 whenever a memtable is full, and at each close. A compaction merges
// these tables with all older data, and so gives back the room of what was deleted. It may rewrite the
// whole database, so it waits until the new tables are a good part of it: then it writes at most nine
// times their size.
const (
	minNewTables = 3
	maxOldPerNew = 8
	// maxNewTables bounds the tables that each read must look into, if many restarts left small ones.
	maxNewTables = 32
)

// compactIfDue merges all tables into one level, if enough new ones have come. Reads and writes go on
// meanwhile. Call checkSpace first.
func (db *database) compactIfDue() error {
	if !db.compacting.TryLock() {
		return nil
	}
	defer db.compacting.Unlock()
	if db.IsClosed() || !db.isCompactionDue() {
		return nil
	}
	if db.isScheduledCompactionDue() {
		db.compactsAfter = 0
	}
	defer db.hasResidentPages.Store(true)
	if err := db.Flatten(1); err != nil {
		return fmt.Errorf("compact %s: %w", db.dir, classifyError(err))
	}
	return nil
}

func (db *database) isCompactionDue() bool {
	levels := db.Levels()
	if db.options.isPartition {
		return levels[0].NumTables >= maxPartitionTables
	}
	if db.isScheduledCompactionDue() {
		return true
	}
	fresh, old := levels[0], int64(0)
	for _, level := range levels[1:] {
		old += level.Size
	}
	return fresh.NumTables >= maxNewTables || fresh.NumTables >= minNewTables && fresh.Size*maxOldPerNew >= old
}

// scheduleCompaction makes a compaction due as soon as the deletions so far have left the memtable.
func (db *database) scheduleCompaction() {
	db.compacting.Lock()
	defer db.compacting.Unlock()
	db.compactsAfter = db.MaxVersion()
}

func (db *database) isScheduledCompactionDue() bool {
	return db.compactsAfter > 0 && slices.ContainsFunc(db.Tables(), func(t badger.TableInfo) bool { return t.MaxVersion >= db.compactsAfter })
}
