package shutdown

import (
	"context"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/internal/support/servers"
)

const (
	// storageTimeout leaves time for the rest of a dry run, for which clients wait a minute.
	storageTimeout = 35 * time.Second
	maxScanAge     = time.Minute
)

type storageCheck struct {
	begunAt time.Time
	verdict api.ShutdownVerdict
}

func newStorageObstacle(risk api.ShutdownRisk, text, remedy string) []api.ShutdownObstacle {
	return []api.ShutdownObstacle{{Cause: api.NeededByStorage, Risk: risk, Text: text, Remedy: remedy}}
}

// judgeStorage runs one check at a time, because any local user may ask. Callers share a check that began after their call.
func (j *Judge) judgeStorage(ctx context.Context) api.ShutdownVerdict {
	askedAt := time.Now()
	ctx, cancel := context.WithTimeout(ctx, storageTimeout)
	defer cancel()
	var last storageCheck
	select {
	case last = <-j.lastCheck:
		defer func() { j.lastCheck <- last }()
	case <-ctx.Done():
		return api.ShutdownVerdict{Obstacles: newStorageObstacle(api.ShutdownDegraded, "the check of its storage has timed out", "try again")}
	}
	if last.begunAt.After(askedAt) {
		return last.verdict
	}
	begunAt := time.Now()
	verdict := j.checkStorage(ctx)
	if ctx.Err() == nil { // otherwise it says nothing to a caller with more time
		last = storageCheck{begunAt: begunAt, verdict: verdict}
	}
	return verdict
}

func (j *Judge) checkStorage(ctx context.Context) api.ShutdownVerdict {
	scan := j.scanServers()
	verdict := j.judgeCeph(ctx, slices.Contains(scan.kinds, servers.Ceph))
	verdict.Obstacles = append(verdict.Obstacles, scan.describeFailure()...)
	for _, kind := range scan.kinds {
		if kind == servers.Ceph || kind == servers.CephAuxiliary {
			continue
		}
		text := "it " + kind.Describe() + " whose state is unknown"
		verdict.Obstacles = append(verdict.Obstacles, newStorageObstacle(api.ShutdownUnknown, text, "make sure that no guest depends on this server")...)
	}
	return verdict
}

type serverScan struct {
	at    time.Time
	kinds []servers.Kind
	err   error
}

func (s *serverScan) describeFailure() []api.ShutdownObstacle {
	if s.err == nil {
		return nil
	}
	return newStorageObstacle(api.ShutdownUnknown, "it may serve storage ("+s.err.Error()+")", "let the agent read /proc")
}

func (j *Judge) scanServers() *serverScan {
	scan := &serverScan{at: time.Now()}
	if j.opts.ListServers != nil {
		scan.kinds, scan.err = j.opts.ListServers()
	}
	j.lastScan.Store(scan)
	return scan
}

func (j *Judge) recallServers() *serverScan {
	if scan := j.lastScan.Load(); scan != nil && time.Since(scan.at) < maxScanAge {
		return scan
	}
	return j.scanServers()
}

// IsReliedOn reports whether other hosts' verdicts count on this one, and so must know of its pending reboot.
func (j *Judge) IsReliedOn() bool {
	return j.opts.HostInfo().SpareVotes != nil || slices.Contains(j.recallServers().kinds, servers.Ceph)
}
