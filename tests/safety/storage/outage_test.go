package storage

import (
	"context"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/e2e/cephsite"
	"headroom/tests/lab"
	"headroom/tests/lab/ceph"
	"headroom/tests/safety/limit"
	"headroom/tests/testutil"
)

const (
	// leastAnswerRatio allows for a few pings that a busy machine loses. An agent that blocks a guest's QEMU costs
	// most of them.
	leastAnswerRatio = 0.95
	// maxReportTime is how long health may take to follow the storage. Runs have measured up to 68 seconds.
	maxReportTime = 5 * time.Minute
)

// TestStallFreezesNoIdleGuest suspends the OSD without agents, and then with them.
func TestStallFreezesNoIdleGuest(t *testing.T) {
	t.Parallel()

	s := startSite(t, 2)
	testutil.Must(t, s.StartCeph(t.Context(), ceph.Options{}))
	idle := bootIdleGuest(t, s, 0, "idle")

	control := pingDuringStall(t, s, idle)
	if control == 0 {
		t.Fatal("the guest does not answer even without an agent")
	}

	startAgents(t, s, "advise")
	watched := pingDuringStall(t, s, idle)

	limit.AtLeast(t, "answered pings with agents / without", watched/control, leastAnswerRatio)
}

// pingDuringStall returns the share of the pings that the guest has answered.
func pingDuringStall(t *testing.T, s *cephsite.Site, vm lab.VM) float64 {
	const healthyTime, stallTime = 7 * time.Second, 18 * time.Second

	time.Sleep(healthyTime)

	testutil.Must(t, s.Ceph.Stall())
	answered := s.PingGuest(t.Context(), vm, stallTime)
	testutil.Must(t, s.Ceph.Resume())

	return answered
}

// outage is a fault of Ceph, and the code of the problem that health must list.
type outage struct {
	name, code string
	begin, end func(context.Context, *ceph.Cluster) error
}

var outages = []outage{
	{
		name:  "all OSDs are down",
		code:  "storage_hung",
		begin: func(ctx context.Context, c *ceph.Cluster) error { return c.StopOSD(ctx, 0) },
		end:   func(ctx context.Context, c *ceph.Cluster) error { return c.StartOSD(ctx, 0) },
	},
	{name: "the pool is full", code: "storage_full", begin: setQuota("1000"), end: setQuota("0")},
}

func setQuota(bytes string) func(context.Context, *ceph.Cluster) error {
	return func(ctx context.Context, c *ceph.Cluster) error {
		_, err := c.Run(ctx, "ceph", "osd", "pool", "set-quota", ceph.Pool, "max_bytes", bytes)
		return err
	}
}

// TestOutageIsReported has two guests that write. Both hosts must list the outage as the only problem of storage.
func TestOutageIsReported(t *testing.T) {
	t.Parallel()

	s := startSite(t, 2)
	testutil.Must(t, s.StartCeph(t.Context(), ceph.Options{HasManager: true}))
	bootWriter(t, s, 0, "app", quietWrites)
	bootWriter(t, s, 0, "db", quietWrites)
	startWarmAgents(t, s, "auto")

	for _, o := range outages {
		t.Run(o.name, func(t *testing.T) { playOutage(t, s, o) })
	}

	checkNoMigration(t, s)
}

func playOutage(t *testing.T, s *cephsite.Site, o outage) {
	ctx := t.Context()
	began := time.Now()

	testutil.Must(t, o.begin(ctx, s.Ceph))

	problem, err := s.AwaitStorageProblem(ctx, maxReportTime, o.code)
	if err != nil {
		t.Error(err)
	} else if problem.Severity != api.SeverityCritical {
		t.Errorf("the problem is not critical: %+v", problem)
	}

	limit.AtMost(t, "seconds until the report", time.Since(began).Seconds(), maxReportTime.Seconds())

	testutil.Must(t, o.end(ctx, s.Ceph))
	_, err = s.AwaitStorageProblem(ctx, maxReportTime, "")
	testutil.Must(t, err)
}
