package wire

import (
	"fmt"
	"time"
)

// TCP ports of guests with Params.TakesLoads.
const (
	// LoadPort is the guest's. A connection carries one line, a Load, ReadLatencies or ReadCounters. The reply ends with LoadOK, or is an error message.
	LoadPort = "81"
	// EchoPort and DiscardPort are those of TrafficPeer. DiscardPort is a UDP port too.
	EchoPort    = "7"
	DiscardPort = "9"
)

// TrafficPeer is the address to which guests send their traffic. It is outside of all hosts.
const TrafficPeer = "192.0.2.1"

const (
	// ReadLatencies waits for the end of the last timed load. The reply has a line for each of its operations, in microseconds.
	ReadLatencies = "latencies"
	LoadOK        = "ok"
)

// Operation is the unit of a load.
type Operation string

const (
	ReadDisk     Operation = "read-disk"     // read BlockSize at a random place of vda, bypassing the guest's cache
	WriteDisk    Operation = "write-disk"    // write the same, and flush it
	SendTCP      Operation = "send-tcp"      // send MessageSize to TrafficPeer
	SendUDP      Operation = "send-udp"      // the same in datagrams
	RoundTrip    Operation = "round-trip"    // send a byte to TrafficPeer by TCP, and await its echo
	GrowMemory   Operation = "grow-memory"   // add 1 MiB to the working set
	AccessMemory Operation = "access-memory" // read AccessPages random pages of the working set
	ScanMemory   Operation = "scan-memory"   // the same with ScanPages
	EnableSwap   Operation = "enable-swap"   // make vda the guest's swap device
)

// Sizes of operations.
const (
	BlockSize   = 4096
	MessageSize = 28_000
	AccessPages = 8
	ScanPages   = 256
)

// Limits of a load.
const (
	maxLoadRate = 10_000
	maxLoadTime = time.Hour
)

// Load repeats an operation on a fixed schedule. It replaces the guest's earlier load of that operation.
type Load struct {
	Operation Operation
	// The rate, in operations per second, changes linearly from From to To during Ramp, and then stays for Hold.
	From, To   float64
	Ramp, Hold time.Duration
	// IsTimed records the time from when each operation was due until it ended, and skips none.
	// Other loads skip the operations that are more than Deadline late.
	IsTimed bool
}

const loadFormat = "%s %g %g %d %d %t"

func (l Load) String() string {
	return fmt.Sprintf(loadFormat, l.Operation, l.From, l.To, l.Ramp, l.Hold, l.IsTimed)
}

// ParseLoad parses the result of Load.String.
func ParseLoad(line string) (Load, error) {
	var l Load
	_, err := fmt.Sscanf(line, loadFormat, &l.Operation, &l.From, &l.To, &l.Ramp, &l.Hold, &l.IsTimed)
	hasRates := min(l.From, l.To) >= 1 && max(l.From, l.To) <= maxLoadRate
	hasTimes := min(l.Ramp, l.Hold) >= 0 && max(l.Ramp, l.Hold) <= maxLoadTime
	if err != nil || !hasRates || !hasTimes {
		return Load{}, fmt.Errorf("%w load %.80q: want 1 to %d operations per second for up to %v", ErrMalformed, line, maxLoadRate, maxLoadTime)
	}
	return l, nil
}

// Schedule yields the time at which each operation is due, from the start of the load.
func (l Load) Schedule(yield func(time.Duration) bool) {
	for at := time.Duration(0); at < l.Ramp+l.Hold && yield(at); {
		rate := l.To
		if at < l.Ramp {
			rate = l.From + (l.To-l.From)*at.Seconds()/l.Ramp.Seconds()
		}
		at += time.Duration(float64(time.Second) / rate)
	}
}
