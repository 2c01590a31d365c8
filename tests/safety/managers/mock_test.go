package managers

import (
	"flag"
	"math"
	"testing"
	"time"

	"headroom/tests/lab"
	"headroom/tests/lab/labtest"
	"headroom/tests/proxmox"
	"headroom/tests/safety/limit"
	"headroom/tests/testutil"
	"headroom/tests/testutil/require"
)

var schemaFile = flag.String("schema", "", "`file` with the methods of Proxmox VE's API")

// startMock returns the mock in a lab. The test fails if the real API would refuse a request.
func startMock(t *testing.T) *proxmox.Cluster {
	require.Release(t)
	require.Available(t, require.Lab, lab.Available())

	c, down, err := proxmox.Up(t.Context(), labtest.Program(t), *schemaFile)
	testutil.Must(t, err)
	labtest.Cleanup(t, down)

	t.Cleanup(func() {
		if refused := c.SchemaErrors(); len(refused) > 0 {
			t.Errorf("the real API would refuse these requests: %q", refused)
		}
	})

	return c
}

// The limits for an agent with 100 VMs. Runs have measured 9 seconds, 420 calls and 68 calls.
const (
	maxReadySeconds   = 30
	maxCallsAtStart   = 600
	maxMigrationCalls = 120
)

// TestMockCalls counts the most API calls in any minute. The mock takes as long to answer as a real node did.
func TestMockCalls(t *testing.T) {
	const guests, idleTime = 100, 2 * time.Minute

	calls, err := startMock(t).CountCalls(t.Context(), guests, idleTime)
	testutil.Must(t, err)

	limit.AtMost(t, "seconds until all VMs can migrate", calls.Ready.Seconds(), maxReadySeconds)
	limit.AtMost(t, "calls in a minute at the start", float64(calls.AtStart), maxCallsAtStart)
	limit.AtMost(t, "calls in an idle minute", float64(calls.InCalm), maxIdleCalls)
	limit.AtMost(t, "calls in a minute with a migration under HA", float64(calls.WithMigration), maxMigrationCalls)
}

// maxCopyErrorPercent holds once the agent has learned the link's speed. Runs have measured 5, and 90 before that.
const maxCopyErrorPercent = 20

// TestMockCopyTimes configures the agent for 5 Gbit/s, and limits QEMU to a tenth of that. The API does not reveal it.
func TestMockCopyTimes(t *testing.T) {
	const configuredBytesPerSecond, slowdown, learningCopies = 5e9 / 8, 10, 2

	sizesMiB := []int{512, 768, 384, 1024, 640}
	copies, err := startMock(t).TimeCopies(t.Context(), sizesMiB, configuredBytesPerSecond, slowdown)
	testutil.Must(t, err)
	t.Logf("%+v", copies)

	for _, c := range copies[learningCopies:] {
		errorPercent := 100 * math.Abs(c.Predicted.Seconds()/c.Took.Seconds()-1)
		limit.AtMost(t, "error of the predicted time in percent", errorPercent, maxCopyErrorPercent)
	}
}
