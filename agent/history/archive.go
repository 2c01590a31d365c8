package history

import (
	"cmp"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"headroom/internal/fileio"
)

const (
	// minArchivedStep is the step of the finest tier whose chunks are archived, in seconds. It is part of the file format.
	minArchivedStep = 10
	// periodsPerTier bounds both the open databases and the expired data that a tier still has on the disk.
	periodsPerTier     = 8
	minChunksPerPeriod = 8
	// maxPartitionTables is reached only by many imports, or with about a thousand VMs.
	maxPartitionTables = 128
	partitionMemTable  = 2 << 20
	idleCheckInterval  = time.Minute
	// scratchName is that of a partition that is being created or deleted.
	scratchName = "scratch"
)

// archive has the sealed chunks of the coarser tiers, in one database for each period. New data is therefore never
// merged with old data, and a period expires by deleting its directory. Methods that change it need Store.flushMu.
type archive struct {
	dir         string
	minFree     int64
	log         *slog.Logger
	idleChecked time.Time

	mu         sync.Mutex
	partitions []*partition // replaced, never changed; their periods do not overlap
}

// archivedChunk is an encoded chunk of a VM.
type archivedChunk struct {
	tier  Tier
	id    chunkID
	value []byte
}

// load verifies all partitions, and moves the damaged ones aside.
func (a *archive) load() (wasDamaged bool, err error) {
	for _, dir := range findFiles(a.dir, "chunks-*") {
		span, ok := parsePeriod(filepath.Base(dir))
		if !ok {
			continue
		}
		p := a.newPartition(span)
		err := p.open(readOnly)
		switch {
		case err == nil:
			a.setPartitions(append(a.listPartitions(), p))
			err = p.closeIfIdle()
		case isDamage(err):
			wasDamaged = true
			err = moveAside(dir, a.dir+damagedSuffix, err, a.log)
		}
		staysOpen := errors.Is(err, ErrDiskFull) && p.db != nil // closing it needs space
		if err != nil && !staysOpen {
			return wasDamaged, err
		}
	}
	return wasDamaged, os.RemoveAll(filepath.Join(a.dir, scratchName))
}

func (a *archive) newPartition(span period) *partition {
	// Writes are synced, because the main database then deletes its own copy of their points.
	options := databaseOptions{memTable: partitionMemTable, sync: true, minFree: a.minFree, isPartition: true}
	return &partition{period: span, dir: filepath.Join(a.dir, span.directoryName()), log: a.log, options: options}
}

func (a *archive) listPartitions() []*partition {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.partitions
}

func (a *archive) setPartitions(all []*partition) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.partitions = slices.Clip(all)
}

// findPartition returns nil if no period contains the chunk.
func (a *archive) findPartition(id chunkID) *partition {
	for _, p := range a.listPartitions() {
		if p.contains(id.step, id.number) {
			return p
		}
	}
	return nil
}

// choosePeriod returns a new period for a chunk. Its neighbours may have been sized for another retention.
func (a *archive) choosePeriod(tier Tier, id chunkID) period {
	length := max(minChunksPerPeriod, int64(tier.Keep/tier.Step)/chunkPoints/periodsPerTier)
	first := id.number - id.number%length
	span := period{step: id.step, first: first, end: first + length}
	for _, other := range a.listPartitions() {
		switch {
		case other.step != id.step:
		case other.end <= id.number:
			span.first = max(span.first, other.end)
		default:
			span.end = min(span.end, other.first)
		}
	}
	return span
}

func (a *archive) findOrAddPartition(tier Tier, id chunkID) (*partition, error) {
	if p := a.findPartition(id); p != nil {
		return p, nil
	}
	p := a.newPartition(a.choosePeriod(tier, id))
	scratch := filepath.Join(a.dir, scratchName)
	if err := errors.Join(os.RemoveAll(scratch), os.Mkdir(scratch, 0o700)); err != nil {
		return nil, classifyError(err)
	}
	if err := fileio.Rename(scratch, p.dir); err != nil { // syncs the new directory's entry
		return nil, classifyError(err)
	}
	a.setPartitions(append(a.listPartitions(), p))
	return p, nil
}

// writeChunks returns when the chunks are on the disk.
func (a *archive) writeChunks(chunks []archivedChunk) error {
	byPartition := map[*partition][]archivedChunk{}
	for _, c := range chunks {
		p, err := a.findOrAddPartition(c.tier, c.id)
		if err != nil {
			return err
		}
		byPartition[p] = append(byPartition[p], c)
	}
	for p, part := range byPartition {
		if err := p.use(readWrite, func(db *database) error { return writeToPartition(db, part) }); err != nil {
			return err
		}
	}
	return nil
}

func writeToPartition(db *database, chunks []archivedChunk) error {
	if err := db.endWaiting(); err != nil {
		return err
	}
	if err := errors.Join(checkFree(db.dir, db.options.minFree), db.reserveBlocks()); err != nil {
		return err
	}
	batch := db.NewWriteBatch()
	defer batch.Cancel()
	for _, c := range chunks {
		if err := batch.Set(c.id.archiveKey(), c.value); err != nil {
			return classifyError(err)
		}
	}
	if err := batch.Flush(); err != nil {
		return classifyError(err)
	}
	db.hasResidentPages.Store(true)
	if db.checkSpace() != nil {
		return nil // a compaction can wait
	}
	return db.compactIfDue()
}

// deletePeriods deletes the partitions whose period has expired. It asks in the order of time.
func (a *archive) deletePeriods(hasExpired func(period) bool) error {
	scratch := filepath.Join(a.dir, scratchName)
	compareStarts := func(a, b *partition) int { return cmp.Compare(a.first, b.first) }
	for _, p := range slices.SortedFunc(slices.Values(a.listPartitions()), compareStarts) {
		if !hasExpired(p.period) {
			continue
		}
		a.setPartitions(slices.DeleteFunc(slices.Clone(a.listPartitions()), func(other *partition) bool { return other == p }))
		// A crash must not leave a part of a database under its name: that would count as damage.
		if err := errors.Join(p.retire(), fileio.Rename(p.dir, scratch), os.RemoveAll(scratch)); err != nil {
			return err
		}
	}
	return nil
}

func (a *archive) closeIdlePartitions(now time.Time) (err error) {
	if now.Sub(a.idleChecked).Abs() < idleCheckInterval {
		return nil
	}
	a.idleChecked = now
	for _, p := range a.listPartitions() {
		err = errors.Join(err, p.closeIfIdle())
	}
	return err
}

func (a *archive) diskUsage() (sum int64) {
	for _, p := range a.listPartitions() {
		sum += measureDiskUsage(p.dir)
	}
	return sum
}

func (a *archive) close() (err error) {
	for _, p := range a.listPartitions() {
		err = errors.Join(err, p.retire())
	}
	return err
}
