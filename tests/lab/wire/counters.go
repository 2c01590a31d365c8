package wire

import "time"

// ReadCounters asks a guest for its Counters. The reply has them in JSON.
const ReadCounters = "counters"

// Counters are what a guest has measured itself since its start.
type Counters struct {
	Uptime, Steal time.Duration
	SwapInBytes   uint64
	// DiskRequests are the completed reads and writes of vda, and DiskTime is the sum of their latencies.
	DiskRequests uint64
	DiskTime     time.Duration
	SentBytes    uint64
	// Operations are those that all loads have completed, and OperationTime is the sum of their durations.
	Operations    uint64
	OperationTime time.Duration
}
