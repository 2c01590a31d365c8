package main

import (
	"encoding/json"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"headroom/tests/lab/wire"
)

// operationTotals sums the operations of all loads.
type operationTotals struct{ count, nanoseconds atomic.Uint64 }

func (t *operationTotals) addOperation(took time.Duration) {
	t.count.Add(1)
	t.nanoseconds.Add(uint64(took))
}

// formatCounters returns the reply to wire.ReadCounters.
func (s *loadServer) formatCounters() (string, error) {
	const tick = 10 * time.Millisecond
	readDisk := func(column int) uint64 { return readCounter("/proc/diskstats", "vda", column) }

	text, err := json.Marshal(wire.Counters{
		Uptime:        time.Since(s.startedAt),
		Steal:         time.Duration(readCounter("/proc/stat", "cpu", 8)) * tick,
		SwapInBytes:   readCounter("/proc/vmstat", "pswpin", 1) * uint64(os.Getpagesize()),
		DiskRequests:  readDisk(1) + readDisk(5),
		DiskTime:      time.Duration(readDisk(4)+readDisk(8)) * time.Millisecond,
		SentBytes:     readCounter("/proc/net/dev", "eth0:", 9),
		Operations:    s.totals.count.Load(),
		OperationTime: time.Duration(s.totals.nanoseconds.Load()),
	})
	return string(text), err
}

// readCounter returns the number that follows a word of a file at a distance, or 0 if there is none.
func readCounter(path, word string, distance int) uint64 {
	text, _ := os.ReadFile(path) // a guest may have no disk
	words := strings.Fields(string(text))
	for i := range len(words) - distance {
		if words[i] == word {
			number, _ := strconv.ParseUint(words[i+distance], 10, 64)
			return number
		}
	}
	return 0
}
