package storage

import (
	"context"
	"testing"
	"time"

	"headroom/tests/e2e/cephsite"
	"headroom/tests/lab"
	"headroom/tests/lab/ceph"
	"headroom/tests/lab/wire"
	"headroom/tests/testutil"
)

// The first minute is silent. The writes then last for longer than a slow storage takes to be reported.
const (
	calmStep    = 10 * time.Second
	calmSteps   = 36
	silentSteps = 6
)

// TestHealthyStorageIsNoProblem has four guests on BlueStore. One is idle, one has bursts of writes with silence
// between them, one is paused, and one changes from reads to writes.
func TestHealthyStorageIsNoProblem(t *testing.T) {
	t.Parallel()

	s := startSite(t, 2)
	ctx := t.Context()
	testutil.Must(t, s.StartCeph(ctx, ceph.Options{HasManager: true, BlueStoreDir: s.Lab.Host(1).Dir()}))

	bootIdleGuest(t, s, 1, "idle")
	bootWriter(t, s, 1, "paused", quietWrites)
	site := calmSite{
		Site:     s,
		bursty:   bootIdleGuest(t, s, 0, "bursty"),
		changing: bootIdleGuest(t, s, 0, "changing"),
	}

	testutil.Must(t, s.Lab.StartLoad(ctx, site.changing, newLoad(wire.ReadDisk, 20, warmUpTime)))
	startWarmAgents(t, s, "advise")

	for step := range calmSteps {
		testutil.Must(t, site.playStep(ctx, step))
		time.Sleep(calmStep)

		problems, err := s.ListStorageProblems(ctx, step%len(s.Nodes))
		testutil.Must(t, err)

		if len(problems) > 0 {
			t.Fatalf("in step %d, healthy storage has problems: %+v", step, problems)
		}
	}
}

type calmSite struct {
	*cephsite.Site
	bursty, changing lab.VM
}

func (s calmSite) playStep(ctx context.Context, step int) (err error) {
	const firstWriteStep = silentSteps + 1
	switch {
	case step == 0:
		_, err = s.Lab.Host(1).Virsh(ctx, "suspend", "paused")
	case step < silentSteps:
	case step == silentSteps:
		err = s.Lab.StartLoad(ctx, s.changing, newLoad(wire.ReadDisk, 20, calmStep))
	case step == firstWriteStep:
		err = s.Lab.StartLoad(ctx, s.changing, newLoad(wire.WriteDisk, 20, (calmSteps-firstWriteStep)*calmStep))
	case step == calmSteps/2:
		_, err = s.Lab.Host(1).Virsh(ctx, "resume", "paused")
	case step%5 == 0:
		err = s.Lab.StartLoad(ctx, s.bursty, newLoad(wire.WriteDisk, 40, calmStep))
	}

	return err
}
