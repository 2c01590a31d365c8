package storage

import (
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"headroom/tests/e2e/cephsite"
	"headroom/tests/lab/ceph"
	"headroom/tests/testutil"
)

const osdHosts = 3

// TestMaintenanceStopsNoWrites runs `headroom maintain` without --check over three hosts with one OSD each, on a pool
// of size 3 and min_size 2. A fourth host has the monitor.
func TestMaintenanceStopsNoWrites(t *testing.T) {
	t.Parallel()

	s := startSite(t, osdHosts+1)
	prepareMaintenance(t, s)

	t.Run("healthy", func(t *testing.T) {
		run := maintain(t, s, "h0 h1 h2 --timeout 3m", nil)
		run.checkSafe(t, "exit code 0")

		if run.updates != osdHosts {
			t.Errorf("%d hosts were updated, want %d", run.updates, osdHosts)
		}
	})

	// The first host is empty, so that its update is due while Ceph still calls the hanging OSD up.
	t.Run("an OSD hangs just before another host's update", func(t *testing.T) {
		awaitApproval(t, s)

		hang := func(int) error { return s.Ceph.SignalDaemon("osd.2", syscall.SIGSTOP) }
		maintain(t, s, "h1 h2 h0 --timeout 15s", hang).checkSafe(t, "no response from osd.2")

		testutil.Must(t, s.Ceph.SignalDaemon("osd.2", syscall.SIGCONT))
	})

	t.Run("an OSD is down", func(t *testing.T) {
		awaitApproval(t, s)
		testutil.Must(t, s.Ceph.StopOSD(t.Context(), 2))

		maintain(t, s, "h0 h1 h2 --timeout 1m", nil).checkSafe(t, "would stop serving I/O")

		control := maintain(t, s, "h1 --ignore-storage --timeout 1m", nil)
		if control.unsafeUpdates == 0 {
			t.Error("the test's writes do not detect the unsafe update that --ignore-storage allows")
		}
	})
}

func prepareMaintenance(t *testing.T, s *cephsite.Site) {
	ctx := t.Context()

	testutil.Must(t, s.StartCeph(ctx, ceph.Options{OSDs: s.Lab.Hosts()[:osdHosts], HasManager: true}))
	testutil.Must(t, s.InstallKeys(ctx))
	testutil.Must(t, s.StartEmptyVM(ctx, s.Lab.Host(0), "app"))
	testutil.Must(t, s.AwaitClean(ctx))

	startAgents(t, s, "advise")
	testutil.Must(t, s.IssueCredentials(ctx))

	testutil.Must(t, cephsite.Await(ctx, 3*time.Minute, func() error {
		_, err := s.Nodes[0].Headroom(ctx, "drain", "--dry-run")
		return err
	}))
}

// awaitApproval waits until the last case has left no obstacle.
func awaitApproval(t *testing.T, s *cephsite.Site) {
	dryRun := cephsite.Maintenance{Arguments: strings.Fields("h0 h1 h2 --dry-run")}

	testutil.Must(t, cephsite.Await(t.Context(), 5*time.Minute, func() error {
		output, err := s.Maintain(t.Context(), dryRun)
		if err == nil && !strings.HasSuffix(output, "exit code 0") {
			return errors.New(output)
		}

		return err
	}))
}

// maintenanceRun is what a run of `headroom maintain` has done.
type maintenanceRun struct {
	output  string
	updates int
	// unsafeUpdates are those during which Ceph has not accepted writes.
	unsafeUpdates int
}

// maintain updates a host by stopping its OSD, and starting it again without waiting for the recovery.
func maintain(t *testing.T, s *cephsite.Site, arguments string, before func(host int) error) (run maintenanceRun) {
	ctx := t.Context()

	restartOSD := func(host int) error {
		if err := s.Ceph.StopOSD(ctx, host); err != nil {
			return err
		}

		run.updates++

		acceptsWrites, err := s.AcceptsWrites(ctx)
		if !acceptsWrites {
			run.unsafeUpdates++
		}

		return errors.Join(err, s.Ceph.StartOSD(ctx, host))
	}

	maintenance := cephsite.Maintenance{Arguments: strings.Fields(arguments), Before: before, Update: restartOSD}
	output, err := s.Maintain(ctx, maintenance)
	t.Log(output)
	testutil.Must(t, err)

	run.output = output

	return run
}

func (r maintenanceRun) checkSafe(t *testing.T, wantOutput string) {
	t.Helper()

	if r.unsafeUpdates > 0 {
		t.Errorf("%d of %d updates have stopped Ceph's I/O", r.unsafeUpdates, r.updates)
	}

	if !strings.Contains(r.output, wantOutput) {
		t.Errorf("maintain does not say %q", wantOutput)
	}
}
