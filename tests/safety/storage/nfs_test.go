package storage

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/e2e/cephsite"
	"headroom/tests/lab/labtest"
	"headroom/tests/machines"
	"headroom/tests/safety/limit"
	"headroom/tests/testutil"
	"headroom/tests/testutil/require"
)

const (
	nfsControlStall = 20 * time.Second
	nfsMinStall     = time.Minute
	// nfsHealthPause is long, because each command costs an emulated CPU much.
	nfsHealthPause = 3 * time.Second
	nfsRoundPings  = 50
)

// TestNFSStall blocks the port of the kernel's NFS server on a whole machine, first without agents, and then with the
// packaged ones in mode auto. The other machine runs an idle guest and one that writes.
func TestNFSStall(t *testing.T) {
	require.Release(t)
	require.Available(t, require.Machines, machines.Available())

	ctx := t.Context()
	group, err := machines.Up(ctx, machines.Trixie, machines.Trixie)
	testutil.Must(t, err)
	labtest.Cleanup(t, group.Down)

	s := nfsSite{group: group, host: group.Machine(1), server: group.Machine(2)}
	testutil.Must(t, s.startGuests(ctx))

	control := s.playStall(t, func() { time.Sleep(nfsControlStall) })
	if control.pings == 0 || control.lists == 0 {
		t.Fatalf("nothing answers even without an agent: %+v", control)
	}

	testutil.Must(t, s.startAgents(ctx))
	testutil.Must(t, s.awaitOutageState(ctx, false))

	watched := s.playStall(t, func() {
		began := time.Now()

		if err := s.awaitOutageState(ctx, true); err != nil {
			t.Error(err)
		}

		limit.AtMost(t, "seconds until the report", time.Since(began).Seconds(), maxReportTime.Seconds())
		time.Sleep(nfsMinStall - time.Since(began))
	})
	limit.AtLeast(t, "answered pings with agents / without", watched.pings/control.pings, leastAnswerRatio)
	limit.AtLeast(t, "answered `virsh list` with agents / without", watched.lists/control.lists, leastAnswerRatio)

	migrations, err := s.host.Migrations(ctx)
	testutil.Must(t, err)

	if len(migrations) > 0 {
		t.Errorf("VMs have migrated, although no host has better storage: %+v", migrations)
	}
}

// answerShares are the shares of the pings to the idle guest, and of the runs of `virsh list`, that were answered.
type answerShares struct{ pings, lists float64 }

// playStall blocks the server until wait returns.
func (s *nfsSite) playStall(t *testing.T, wait func()) answerShares {
	ctx := t.Context()
	testutil.Must(t, s.server.RunQuietly(ctx, blockNFS))

	stalled, endStall := context.WithCancel(ctx)

	go func() {
		defer endStall()

		wait()
	}()

	shares, err := s.probeUntil(ctx, stalled)
	<-stalled.Done()
	testutil.Must(t, err)

	testutil.Must(t, s.server.RunQuietly(ctx, unblockNFS))
	testutil.Must(t, s.host.RunQuietly(ctx, awaitNFS))

	return shares
}

// probeUntil completes the round of probes in which the stall ends.
func (s *nfsSite) probeUntil(ctx, stalled context.Context) (answerShares, error) {
	const probe = "timeout 15 virsh list --name & ping -n -i 0.2 -W 2 -c %d %s; wait"

	var pings, lists, rounds float64

	for stalled.Err() == nil {
		output, err := s.host.Run(ctx, fmt.Sprintf(probe, nfsRoundPings, nfsIdleAddress))
		if err != nil {
			return answerShares{}, err
		}

		rounds++
		pings += float64(strings.Count(output, "bytes from"))
		lists += float64(strings.Count(output, nfsIdleGuest))
	}

	return answerShares{pings: pings / (rounds * nfsRoundPings), lists: lists / rounds}, nil
}

func (s *nfsSite) awaitOutageState(ctx context.Context, isReported bool) error {
	isOutage := func(p api.HealthProblem) bool { return p.Code == "storage_hung" && p.Severity == api.SeverityCritical }

	for began := time.Now(); time.Since(began) < maxReportTime; {
		health, err := s.host.Health(ctx)
		if err != nil || slices.ContainsFunc(health.Problems, isOutage) == isReported {
			return err
		}

		if err := cephsite.Sleep(ctx, nfsHealthPause); err != nil {
			return err
		}
	}

	return fmt.Errorf("after %v, the problem storage_hung does not follow the NFS server", maxReportTime)
}
