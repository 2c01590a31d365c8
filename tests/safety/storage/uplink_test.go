package storage

import (
	"fmt"
	"testing"
	"time"

	"headroom/tests/e2e/cephsite"
	"headroom/tests/lab"
	"headroom/tests/lab/ceph"
	"headroom/tests/lab/labtest"
	"headroom/tests/lab/wire"
	"headroom/tests/safety/limit"
	"headroom/tests/testutil"
	"headroom/tests/testutil/require"
)

const (
	uplinkMbps = 1
	// saturatingWrites are about 1.6 times what the uplink carries.
	saturatingWrites = 40
	uplinkWindow     = 4 * time.Minute

	// maxLatencyRatio demands a relief within about half of uplinkWindow. Runs have measured 0.15 to 0.17.
	maxLatencyRatio = 0.5
)

// TestFullUplinkIsRelieved has two sites side by side, in the modes advise and auto. The hosts reach Ceph through slow
// uplinks, and migrations use another link. web's latency includes the time before and during its relief.
func TestFullUplinkIsRelieved(t *testing.T) {
	require.Release(t)
	t.Parallel()

	var control, relieved time.Duration

	lanes := labtest.NewLanes(t, 2)
	lanes.Run("advise", func(t *testing.T) {
		s := startSite(t, 3)
		control = saturateUplink(t, s, "advise")

		if countMigrations(t, s) > 0 {
			t.Error("a VM has migrated in mode advise")
		}
	})
	lanes.Run("auto", func(t *testing.T) {
		s := startSite(t, 3)
		relieved = saturateUplink(t, s, "auto")

		if countMigrations(t, s) == 0 {
			t.Error("no VM has left the full uplink")
		}
	})
	lanes.Wait()

	limit.AtMost(t, "web's latency in mode auto / advise", relieved.Seconds()/control.Seconds(), maxLatencyRatio)
}

// saturateUplink lets db fill the uplink, and returns the mean latency of web beside it.
func saturateUplink(t *testing.T, s *cephsite.Site, mode string) time.Duration {
	putCephBehindUplinks(t, s)

	web := bootWriter(t, s, 0, "web", quietWrites)
	db := bootWriter(t, s, 0, "db", 1)
	startWarmAgents(t, s, mode)

	testutil.Must(t, s.SetWriteRate(t.Context(), db, saturatingWrites))

	return timeWrites(t, s, web)
}

// putCephBehindUplinks makes the third host a storage server without an agent, in the guests' network.
func putCephBehindUplinks(t *testing.T, s *cephsite.Site) {
	var address string
	for i, h := range s.Lab.Hosts() {
		address = fmt.Sprint("192.0.2.", 200+i)
		_, err := h.Exec(t.Context(), "ip", "address", "add", address+"/24", "dev", "vmbr0")
		testutil.Must(t, err)
	}

	s.Nodes = s.Nodes[:2]
	for _, n := range s.Nodes {
		_, err := n.Host.LimitUplink(t.Context(), uplinkMbps)
		testutil.Must(t, err)
	}

	testutil.Must(t, s.StartCeph(t.Context(), ceph.Options{Address: address}))
}

// timeWrites returns the mean latency within uplinkWindow.
func timeWrites(t *testing.T, s *cephsite.Site, vm lab.VM) time.Duration {
	load := newLoad(wire.WriteDisk, quietWrites, uplinkWindow)
	load.IsTimed = true
	testutil.Must(t, s.Lab.StartLoad(t.Context(), vm, load))

	latencies, err := s.Lab.AwaitLatencies(t.Context(), vm)
	testutil.Must(t, err)

	if len(latencies) == 0 {
		t.Fatal("the guest has timed no write")
	}

	var sum time.Duration
	for _, latency := range latencies {
		sum += latency
	}

	return sum / time.Duration(len(latencies))
}
