package storage

import (
	"testing"
	"time"

	"headroom/tests/e2e/cephsite"
	"headroom/tests/lab"
	"headroom/tests/lab/ceph"
	"headroom/tests/lab/cluster"
	"headroom/tests/lab/labtest"
	"headroom/tests/lab/wire"
	"headroom/tests/testutil"
	"headroom/tests/testutil/require"
)

func TestMain(m *testing.M) { labtest.Main(m) }

const (
	// warmUpTime covers the defaults of forecast.boot_time and forecast.warmup.
	warmUpTime = 2 * time.Minute
	// quietWrites is what a victim writes per second.
	quietWrites = 5
)

// startSite returns a lab in which neither Ceph nor the agents run yet.
func startSite(t *testing.T, hosts int) *cephsite.Site {
	t.Helper()
	require.Release(t)
	require.Available(t, require.Lab, ceph.Available())

	return &cephsite.Site{Cluster: labtest.Start(t, labtest.Options{Hosts: hosts})}
}

func startAgents(t *testing.T, s *cephsite.Site, mode string) {
	t.Helper()
	testutil.Must(t, s.StartAgents(t.Context(), mode, cluster.ProgramDefaults()))
}

// startWarmAgents returns when the agents have forecasts, and so may migrate VMs.
func startWarmAgents(t *testing.T, s *cephsite.Site, mode string) {
	t.Helper()

	warm := time.Now().Add(warmUpTime)

	startAgents(t, s, mode)
	time.Sleep(time.Until(warm))
}

func bootIdleGuest(t *testing.T, s *cephsite.Site, host int, name string) lab.VM {
	t.Helper()

	vm, err := s.BootGuest(t.Context(), s.Lab.Host(host), name)
	testutil.Must(t, err)

	return vm
}

func bootWriter(t *testing.T, s *cephsite.Site, host int, name string, writesPerSecond float64) lab.VM {
	t.Helper()

	vm, err := s.BootWriter(t.Context(), s.Lab.Host(host), name, writesPerSecond)
	testutil.Must(t, err)

	return vm
}

func newLoad(operation wire.Operation, rate float64, duration time.Duration) wire.Load {
	return wire.Load{Operation: operation, From: rate, To: rate, Hold: duration}
}

func countMigrations(t *testing.T, s *cephsite.Site) int {
	t.Helper()

	count, err := s.CountMigrations(t.Context())
	testutil.Must(t, err)

	return count
}

func checkNoMigration(t *testing.T, s *cephsite.Site) {
	t.Helper()

	if count := countMigrations(t, s); count > 0 {
		t.Errorf("%d migrations have begun, although no host has better storage", count)
	}
}
