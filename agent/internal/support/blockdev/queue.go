package blockdev

import (
	"strconv"
	"strings"
)

// Queue has the request counters of a block device.
type Queue struct{ Completed, InFlight uint64 }

// ReadQueue returns the counters of the block device at a path.
func (l *Locator) ReadQueue(path string) (queue Queue, exists bool) {
	const readsField, writesField, inFlightField = 0, 4, 8
	l.Locate(path) // reads the mounts
	l.mu.Lock()
	defer l.mu.Unlock()
	device := l.findDevice(l.resolveLinks(path))
	if device == "" {
		return Queue{}, false
	}
	fields := strings.Fields(l.stack.readAttribute(device, "stat"))
	if len(fields) <= inFlightField {
		return Queue{}, false
	}
	parseField := func(i int) uint64 {
		value, _ := strconv.ParseUint(fields[i], 10, 64) // the kernel writes numbers
		return value
	}
	return Queue{Completed: parseField(readsField) + parseField(writesField), InFlight: parseField(inFlightField)}, true
}
