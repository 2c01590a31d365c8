package storage

import (
	"strings"
	"testing"
	"time"

	"headroom/tests/e2e/cephsite"
	"headroom/tests/lab/ceph"
	"headroom/tests/testutil"
)

const (
	osdDiskIOPS = 100
	floodWrites = 100
	// floodTime is the least time of a flood. It goes on until health lists it.
	floodTime = 150 * time.Second

	flooder = "batch on h1"
)

// TestFloodingVMIsNamed lets one of two guests on the other host use up the OSD's disk.
func TestFloodingVMIsNamed(t *testing.T) {
	t.Parallel()

	s := startSite(t, 2)
	ctx := t.Context()
	testutil.Must(t, s.StartCeph(ctx, ceph.Options{HasManager: true, BlueStoreDir: s.Lab.Host(1).Dir()}))

	bootWriter(t, s, 0, "db", quietWrites)
	batch := bootWriter(t, s, 1, "batch", 1)
	bootWriter(t, s, 1, "backup", 1)
	testutil.Must(t, s.Ceph.LimitOSD(ctx, 0, osdDiskIOPS))
	startWarmAgents(t, s, "auto")

	began := time.Now()

	testutil.Must(t, s.SetWriteRate(ctx, batch, floodWrites))
	time.Sleep(floodTime)

	checkHealthNamesFlooder(t, s)
	checkExplainNamesFlooder(t, s, began)
	checkNoMigration(t, s)
}

func checkHealthNamesFlooder(t *testing.T, s *cephsite.Site) {
	problem, err := s.AwaitStorageProblem(t.Context(), maxReportTime, "shared_storage_slow")
	testutil.Must(t, err)
	t.Log(problem.Text)

	victims, consumers, _ := strings.Cut(problem.Text, "largest consumers of I/O: ")
	if !strings.HasPrefix(consumers, flooder) {
		t.Errorf("health does not name %s as the largest consumer", flooder)
	}

	if strings.Contains(victims, flooder) {
		t.Errorf("health names %s as a victim", flooder)
	}
}

func checkExplainNamesFlooder(t *testing.T, s *cephsite.Site, began time.Time) {
	within := time.Since(began).Round(time.Second) + 40*time.Second

	output, err := s.Nodes[0].Headroom(t.Context(), "explain", "db", "--at", "now", "--within", within.String())
	testutil.Must(t, err)
	t.Log(output)

	line := strings.Join(strings.Fields(output), " ")
	verdict, _, _ := strings.Cut(line, " From ")

	if !strings.Contains(verdict, "noisy neighbour: "+flooder) || strings.Contains(verdict, ", and ") {
		t.Errorf("explain does not name %s as the only cause", flooder)
	}
}
