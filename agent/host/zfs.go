package host

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// The kernel counts the cache of ZFS (the ARC) as used memory, but the cache gives way to VMs. In
// OpenZFS 2.2 and 2.3 it shrinks down to c_min whenever less than arc_sys_free is free. It needs that
// margin to keep up: 2.2 gives back only about 160 MB for each allocation that waits
// (module/os/linux/zfs/arc_os.c).

// readZFSCache sets Memory.ZFSCacheMiB and ZFSKeptMiB. Without ZFS both stay 0.
func (r *Reader) readZFSCache(m *Memory) error {
	text, err := readFile(filepath.Join(r.proc, "spl/kstat/zfs/arcstats"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	stats := parseARCStats(string(text))
	size, hasSize := stats["size"]
	least, hasLeast := stats["c_min"]
	if !hasSize || !hasLeast || size > m.TotalMiB {
		return errors.New("the ZFS statistics have no valid size and c_min for the ARC")
	}
	margin, hasMargin := stats["arc_sys_free"]
	if !hasMargin {
		margin = m.TotalMiB / 32 // most of what ZFS works out
	}
	m.ZFSCacheMiB, m.ZFSKeptMiB = size, least+margin
	if size < least/2 && !r.hasZFSPool() { // the module is loaded, and not used
		m.ZFSKeptMiB = size
	}
	return nil
}

// hasZFSPool says whether a pool is imported. Its cache is small after a boot, when VMs return to the
// host, but it will grow and then not shrink below c_min.
func (r *Reader) hasZFSPool() bool {
	entries, _ := os.ReadDir(filepath.Join(r.proc, "spl/kstat/zfs")) // arcstats was just read there
	return slices.ContainsFunc(entries, fs.DirEntry.IsDir)
}

// parseARCStats returns the values of lines such as "c_min 4 1073741824", in MiB.
func parseARCStats(text string) map[string]float64 {
	stats := map[string]float64{}
	for line := range strings.Lines(text) {
		if fields := strings.Fields(line); len(fields) == 3 {
			if bytes, err := strconv.ParseUint(fields[2], 10, 64); err == nil {
				stats[fields[0]] = float64(bytes) / (1 << 20)
			}
		}
	}
	return stats
}
