package history

import (
	"fmt"
	"sync/atomic"
)

// counters count what happened since the Store was opened.
type counters struct {
	appended, corrupt, refused, lost atomic.Uint64
	sealedBytes, sealedPoints        atomic.Uint64
	damaged                          atomic.Bool
}

// Stats describes what a Store contains, and what happened since it was opened.
type Stats struct {
	VMs, Series    int
	DiskBytes      int64   // size on the disk, with reserved blocks
	Appended       uint64  // samples
	Refused        uint64  // samples of VMs beyond MaxVMs
	Lost           uint64  // points that were dropped because they could not be written
	Corrupt        uint64  // damaged values that were skipped
	SealedPoints   uint64  // points in written chunks
	SealedBytes    uint64  // size of those chunks
	BytesPerPoint  float64 // 0 if no chunk was written
	Damaged        bool    // the database, or a period of it, was damaged and moved aside
	UnsealedPoints int     // points in memory
}

// Stats returns the current numbers.
func (s *Store) Stats() Stats {
	c := &s.counts
	st := Stats{
		DiskBytes: measureDiskUsage(s.opt.Dir) + s.archive.diskUsage(), Appended: c.appended.Load(), Refused: c.refused.Load(), Lost: c.lost.Load(),
		Corrupt: c.corrupt.Load(), SealedPoints: c.sealedPoints.Load(), SealedBytes: c.sealedBytes.Load(), Damaged: c.damaged.Load(),
	}
	if st.SealedPoints > 0 {
		st.BytesPerPoint = float64(st.SealedBytes) / float64(st.SealedPoints)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	st.VMs = len(s.vms)
	for _, m := range s.vms {
		for _, ser := range m.series {
			if ser != nil {
				st.Series++
			}
		}
		for _, heads := range m.openChunks {
			for _, h := range heads {
				for _, c := range h.cols {
					if c != nil {
						st.UnsealedPoints += int(c.count)
					}
				}
			}
		}
	}
	return st
}

// skipCorrupt counts and logs a damaged value.
func (s *Store) skipCorrupt(key []byte, err error) {
	// Do not fill the disk with messages.
	if s.counts.corrupt.Add(1) <= 100 {
		s.log.Warn("skipping a damaged value", "key", fmt.Sprintf("%q", key), "err", err)
	}
}
