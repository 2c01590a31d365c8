package maintenance

import (
	"context"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/host"
	"headroom/internal/finding"
	"headroom/internal/names"
)

const (
	// storageTimeout leaves time for the rest of a dry run, for which clients wait a minute.
	storageTimeout = 35 * time.Second
	maxScanAge     = time.Minute

	ifUnneeded = "no guest or other client needs it during the reboot"
)

type storageCheck struct {
	begunAt time.Time
	verdict api.ShutdownVerdict
}

func newStorageObstacle(id finding.ID, risk api.ShutdownRisk, text, remedy string) api.ShutdownObstacle {
	return api.ShutdownObstacle{ID: id, Cause: api.NeededByStorage, Risk: risk, Text: text, Remedy: remedy}
}

// judgeStorage runs one check at a time, because any reader may ask. Callers share a check that began after their call.
func (j *ShutdownJudge) judgeStorage(ctx context.Context) api.ShutdownVerdict {
	askedAt := time.Now()
	ctx, cancel := context.WithTimeout(ctx, storageTimeout)
	defer cancel()
	var last storageCheck
	select {
	case last = <-j.lastCheck:
		defer func() { j.lastCheck <- last }()
	case <-ctx.Done():
		return api.ShutdownVerdict{Obstacles: []api.ShutdownObstacle{newUnanswered("the check of its storage has timed out", "try again")}}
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

func (j *ShutdownJudge) checkStorage(ctx context.Context) api.ShutdownVerdict {
	scan := j.scanServers()
	verdict := j.judgeCeph(ctx, scan.find(host.ServerCeph))
	verdict.Obstacles = append(verdict.Obstacles, scan.describeFailure()...)
	for _, server := range scan.found {
		if server.Kind != host.ServerCeph && server.Kind != host.ServerCephAuxiliary && !server.IsIdle {
			verdict.Obstacles = append(verdict.Obstacles, describeServer(server)...)
		}
	}

	if scan.find(host.ServerDRBD) != nil {
		inSync, obstacles := j.judgeDRBD(ctx)
		verdict.DRBDResources = inSync
		verdict.Obstacles = append(verdict.Obstacles, obstacles...)
	}
	return verdict
}

// describeServer returns an obstacle for each export, or one for the server if its exports are not known.
func describeServer(server host.StorageServer) (obstacles []api.ShutdownObstacle) {
	users := " whose users are unknown"
	if len(server.Clients) > 0 {
		users = ", and has connections from " + names.ListFew(server.Clients)
	}
	add := func(id finding.ID, text string) {
		obstacle := newStorageObstacle(id, api.ShutdownUnknown, text+users, "serve that from another host")
		obstacle.IsBlocking = len(server.Clients) > 0
		obstacle.AcceptIf = ifUnneeded
		obstacles = append(obstacles, obstacle)
	}

	for _, export := range server.Exports {
		add(finding.NewID(finding.Export, export), "it serves the "+string(server.Kind)+" export "+cleanText(export))
	}
	if len(server.Exports) == 0 {
		add(finding.NewID(finding.Server, string(server.Kind)), "it "+server.Kind.Describe())
	}
	return obstacles
}

type serverScan struct {
	at    time.Time
	found []host.StorageServer
	err   error
}

// find returns nil if no such server runs.
func (s *serverScan) find(kind host.ServerKind) *host.StorageServer {
	i := slices.IndexFunc(s.found, func(server host.StorageServer) bool { return server.Kind == kind })
	if i < 0 {
		return nil
	}
	return &s.found[i]
}

func (s *serverScan) hasCeph() bool { return s.find(host.ServerCeph) != nil }

func (s *serverScan) describeFailure() []api.ShutdownObstacle {
	if s.err == nil {
		return nil
	}
	id := finding.NewID(finding.Server, "unknown")
	return []api.ShutdownObstacle{newStorageObstacle(id, api.ShutdownUnknown, "it may serve storage ("+s.err.Error()+")", "let the agent read /proc")}
}

func (j *ShutdownJudge) scanServers() *serverScan {
	scan := &serverScan{at: time.Now()}
	if j.opts.ListServers != nil {
		scan.found, scan.err = j.opts.ListServers()
	}
	j.lastScan.Store(scan)
	return scan
}

func (j *ShutdownJudge) recallServers() *serverScan {
	if scan := j.lastScan.Load(); scan != nil && time.Since(scan.at) < maxScanAge {
		return scan
	}
	return j.scanServers()
}

// IsReliedOn reports whether other hosts' verdicts count on this one, and so must know of its pending reboot.
func (j *ShutdownJudge) IsReliedOn() bool {
	return j.opts.HostInfo().SpareVotes != nil || j.recallServers().hasCeph()
}
