package shutdown

import (
	"context"
	"errors"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/agent/internal/cluster/cephstate"
	"headroom/agent/internal/cluster/hostcall"
	"headroom/agent/internal/support/servers"
	"headroom/agent/names"
)

const (
	awaitRecovery = "wait until `ceph status` shows that it has recovered"
	installKey    = "give the agent a read-only key in " + cephstate.KeyringPath + ", as the Ceph guide says"
)

// judgeCeph also asks if no process was found, since daemons may run in containers.
func (j *Judge) judgeCeph(ctx context.Context, hasProcesses bool) api.ShutdownVerdict {
	found, err := askFirst(j.opts.CephSources, func(source cephstate.Source) (cephstate.Assessment, error) {
		question := cephstate.Question{Source: source, Self: j.opts.IdentifyHost(), Leaving: j.listLeavingPeers(ctx), Probe: j.opts.ProbeCeph}
		return question.Assess(ctx)
	})
	verdict := api.ShutdownVerdict{CephDaemons: found.Running}
	serves := "it " + servers.Ceph.Describe()
	switch {
	case !hasProcesses && len(found.Running) == 0:
	case found.Harm != "":
		verdict.Obstacles = describeHarm(&found)
	case len(found.Faults) > 0:
		verdict.Obstacles = newStorageObstacle(api.ShutdownDegraded, "Ceph is degraded ("+joinFaults(found.Faults)+")", awaitRecovery)
	case errors.Is(err, cephstate.ErrNoAccess):
		verdict.Obstacles = newStorageObstacle(api.ShutdownUnknown, serves+" whose state is unknown", installKey)
	case errors.Is(err, cephstate.ErrNoAnswer) || ctx.Err() != nil:
		verdict.Obstacles = newStorageObstacle(api.ShutdownDegraded, serves+" that does not answer", awaitRecovery)
	case err != nil:
		text := serves + " whose state is unknown (" + hostcall.CleanText(err.Error(), hostcall.MaxText) + ")"
		verdict.Obstacles = newStorageObstacle(api.ShutdownUnknown, text, "set up the agent's access as the Ceph guide says")
	case len(found.Running) == 0:
		text := "its Ceph daemons are starting, or belong to another cluster than the one that the agent asks"
		verdict.Obstacles = newStorageObstacle(api.ShutdownUnknown, text, "look for this host in `ceph node ls`")
	}
	return verdict
}

func describeHarm(found *cephstate.Assessment) []api.ShutdownObstacle {
	harm := hostcall.CleanText(found.Harm, hostcall.MaxText)
	switch {
	case len(found.Leaving) > 0:
		others := names.ListFew(found.Leaving)
		text := "Ceph cannot do without both this host and " + others + " (drained, or about to reboot)"
		return newStorageObstacle(api.ShutdownHarmful, text, "finish the maintenance of "+others+" first")
	case len(found.Faults) > 0:
		return newStorageObstacle(api.ShutdownHarmful, harm+"; it is degraded ("+joinFaults(found.Faults)+")", awaitRecovery)
	}
	return newStorageObstacle(api.ShutdownHarmful, harm, "give it more redundancy on other hosts")
}

func joinFaults(faults []string) string {
	return hostcall.CleanText(strings.Join(faults, "; "), hostcall.MaxText)
}

// listLeavingPeers includes drained hosts, whose operators may have been told that they can reboot.
func (j *Judge) listLeavingPeers(ctx context.Context) (leaving []cephstate.Host) {
	for _, peer := range j.askPeers(ctx) {
		if peer.IsDraining() || peer.Gossip.Tags.IsRebootPending {
			leaving = append(leaving, cephstate.NewPeer(peer.Name, peer.Gossip.Tags.RPCAddr))
		}
	}
	return leaving
}

// askFirst returns the answer of the first source that is set up.
func askFirst[Answer any](sources []cephstate.Source, ask func(cephstate.Source) (Answer, error)) (answer Answer, err error) {
	for _, source := range sources {
		if answer, err = ask(source); !errors.Is(err, cephstate.ErrNoAccess) {
			return answer, err
		}
	}
	return answer, cephstate.ErrNoAccess
}

const (
	watchInterval = time.Minute
	// failurePause spares a manager, whose worker waits while Ceph's monitors do not answer.
	failurePause = 5 * time.Minute
)

// WatchCeph keeps DescribeCeph current until ctx ends.
func (j *Judge) WatchCeph(ctx context.Context) {
	for len(j.opts.CephSources) > 0 {
		pause := watchInterval
		if err := j.refreshCephStatus(ctx); err != nil && !errors.Is(err, cephstate.ErrNoAccess) {
			pause = failurePause
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
	}
}

func (j *Judge) refreshCephStatus(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, storageTimeout)
	defer cancel()
	status, err := askFirst(j.opts.CephSources, func(source cephstate.Source) (cephstate.Status, error) { return source.ReadStatus(ctx) })
	switch last := j.ceph.Load(); {
	case err == nil:
		j.ceph.Store(&cephstate.Health{FSID: status.FSID, Faults: joinFaults(status.ListFaults()), BlocksIO: status.BlocksIO()})
	case last != nil && errors.Is(err, cephstate.ErrNoAnswer):
		j.ceph.Store(&cephstate.Health{FSID: last.FSID, IsUnreachable: true})
	default:
		j.ceph.Store(nil)
	}
	return err
}

// DescribeCeph returns the latest result of WatchCeph; nil: this host cannot ask Ceph.
func (j *Judge) DescribeCeph() *cephstate.Health { return j.ceph.Load() }
