package host

import (
	"errors"
	"fmt"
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
		return errors.New("the statistics of ZFS have no size and c_min that can be those of its cache")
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

// readMergedMemory returns what KSM saves, in MiB; 0 if the kernel has no KSM. It is 0 too while KSM is
// stopped, as by ksmtuned: the counter then keeps pages that were changed, and those of VMs that have left.
func (r *Reader) readMergedMemory() (float64, error) {
	folder := filepath.Join(r.sys, "kernel/mm/ksm")
	run, err := readFile(filepath.Join(folder, "run"))
	if errors.Is(err, fs.ErrNotExist) || err == nil && strings.TrimSpace(string(run)) != "1" {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	text, err := readFile(filepath.Join(folder, "pages_sharing"))
	if err != nil {
		return 0, err
	}
	pages, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 40)
	if err != nil {
		return 0, fmt.Errorf("pages_sharing of KSM: %w", err)
	}
	return float64(pages) * float64(os.Getpagesize()) / (1 << 20), nil
}
