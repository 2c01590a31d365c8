package storage

import (
	"fmt"
	"testing"
	"time"

	"headroom/tests/e2e/cephsite"
	"headroom/tests/lab/ceph"
	"headroom/tests/lab/wire"
	"headroom/tests/safety/limit"
	"headroom/tests/testutil"
)

// maxCancelSeconds is also the limit of the random histories. Runs have measured up to 4.1.
const maxCancelSeconds = 20

var cancellations = []cephsite.Cancellation{
	{Phase: cephsite.Negotiation, Outage: cephsite.NoOutage},
	{Phase: cephsite.Preparation, Outage: cephsite.StalledMonitor},
	{Phase: cephsite.Preparation, Outage: cephsite.StalledOSDs},
	{Phase: cephsite.Copy, Outage: cephsite.StalledOSDs},
	{Phase: cephsite.Copy, Outage: cephsite.LostDestination},
	{Phase: cephsite.Switchover, Outage: cephsite.StalledOSDs},
}

// TestCancellationFreesTheSource cancels the migration of a guest that writes to Ceph, after an outage has begun.
// A VM without disks must then leave the source while the outage lasts.
func TestCancellationFreesTheSource(t *testing.T) {
	t.Parallel()

	s := startSite(t, 3)
	ctx := t.Context()
	testutil.Must(t, s.StartCeph(ctx, ceph.Options{}))
	testutil.Must(t, s.StartDisklessVM(ctx, 0, "next"))

	app := bootIdleGuest(t, s, 0, "app")
	testutil.Must(t, s.Lab.StartLoad(ctx, app, newLoad(wire.WriteDisk, quietWrites, time.Hour)))
	startAgents(t, s, "advise")

	for _, c := range cancellations {
		c.VM = "app"
		c.NextVM = "next"

		t.Run(fmt.Sprintf("%s, %s", c.Phase, c.Outage), func(t *testing.T) {
			took, err := s.TimeCancellation(t.Context(), c)
			testutil.Must(t, err)

			limit.AtMost(t, "seconds until the next migration begins", took.Seconds(), maxCancelSeconds)
		})
	}
}
