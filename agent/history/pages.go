package history

import (
	"path/filepath"
	"slices"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// Badger maps its tables, so each page that was read stays in the resident set. Released pages remain in the page cache,
// where the kernel reclaims them before mapped ones.
const (
	// readsPerRelease is low because one read can map a large folio of 2 MiB.
	readsPerRelease = 32
	// minReleasedSize spares a small database the page faults.
	minReleasedSize = 4 << 20
)

// mapping is a range of addresses.
type mapping struct{ start, length uintptr }

func (s *Store) releasePages() {
	s.db.releasePages()
	for _, p := range s.archive.listPartitions() {
		p.releasePages()
	}
}

// releasePages removes the tables from the resident set. The addresses must be current, since the advice would zero
// anonymous memory. They are: only a compaction or close unmaps a listed table, and both need the lock.
func (db *database) releasePages() {
	if !db.hasResidentPages.Swap(false) || !db.compacting.TryLock() {
		return
	}
	defer db.compacting.Unlock()
	if db.IsClosed() || db.sumTableSizes() < minReleasedSize {
		return
	}
	tables := db.Tables()
	isNew := func(t badger.TableInfo) bool {
		_, isKnown := db.mappings[t.ID]
		return !isKnown
	}
	if slices.ContainsFunc(tables, isNew) {
		db.mappings = findMappings(db.dir, tables)
	}
	for _, t := range tables {
		m := db.mappings[t.ID]
		_, _, _ = unix.Syscall(unix.SYS_MADVISE, m.start, m.length, unix.MADV_DONTNEED) // only an optimisation
	}
}

// findMappings returns the addresses of tables, by ID. The mapping of a table that is not found is empty.
func findMappings(dir string, tables []badger.TableInfo) map[uint64]mapping {
	byPath := map[string]mapping{}
	for _, m := range readOwnMappings() {
		byPath[m.Pathname] = mapping{m.StartAddr, m.EndAddr - m.StartAddr}
	}
	dir = resolvePath(dir)
	byID := map[uint64]mapping{}
	for _, t := range tables {
		byID[t.ID] = byPath[table.NewFilename(t.ID, dir)]
	}
	return byID
}

// disableReadahead makes the kernel cache a memory-mapped log in single pages. Readahead would use large folios, and each
// sync would then write up to 2 MiB for a few new bytes. The advice is harmless if the address has been reused meanwhile.
func disableReadahead(path string) {
	path = resolvePath(path)
	for _, m := range readOwnMappings() {
		if m.Pathname == path {
			_, _, _ = unix.Syscall(unix.SYS_MADVISE, m.StartAddr, m.EndAddr-m.StartAddr, unix.MADV_RANDOM) // only an optimisation
		}
	}
}

// resolvePath returns a path as the list of mappings has it.
func resolvePath(path string) string {
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	return path
}

// readOwnMappings returns nothing if /proc cannot be read.
func readOwnMappings() []*procfs.ProcMap {
	self, err := procfs.Self()
	if err != nil {
		return nil
	}
	all, _ := self.ProcMaps()
	return all
}
