package storage

import (
	"testing"

	"headroom/tests/lab/ceph"
	"headroom/tests/safety/limit"
	"headroom/tests/testutil"
)

// maxRefusalSeconds is far below the five minutes for which librados tries to connect. Runs have measured up to 2.5.
const maxRefusalSeconds = 15

// TestDestinationWithoutStorageIsRefused first migrates the VM to the intact destination and back.
func TestDestinationWithoutStorageIsRefused(t *testing.T) {
	t.Parallel()

	s := startSite(t, 2)
	ctx := t.Context()
	testutil.Must(t, s.StartCeph(ctx, ceph.Options{}))
	testutil.Must(t, s.StartEmptyVM(ctx, s.Lab.Host(0), "app"))

	defects, stop, err := s.PrepareDefects(ctx, "app")
	testutil.Must(t, err)

	defer func() { testutil.Must(t, stop()) }()

	startAgents(t, s, "advise")
	testutil.Must(t, s.MigrateVM(ctx, "app", 0, 1))
	testutil.Must(t, s.MigrateVM(ctx, "app", 1, 0))

	for _, defect := range defects {
		t.Run(defect.Name, func(t *testing.T) {
			took, err := s.TimeRefusals(t.Context(), defect, "doctor app", "drain --dry-run", "migrate app h1")
			testutil.Must(t, err)

			limit.AtMost(t, "seconds of the slowest refusal", took.Seconds(), maxRefusalSeconds)
		})
	}
}
