package maintenance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"

	"headroom/agent/api"
	"headroom/agent/ceph"
	"headroom/agent/host"
	"headroom/internal/finding"
	"headroom/internal/names"
)

const (
	awaitRecovery = "wait until `ceph status` shows that it has recovered"
	installKey    = "give the agent a read-only key in " + ceph.KeyringPath + ", as the Ceph guide says"
)

// judgeCeph also asks if no process was found, since daemons may run in containers. server is nil then.
func (j *ShutdownJudge) judgeCeph(ctx context.Context, server *host.StorageServer) api.ShutdownVerdict {
	found, err := askFirst(j.opts.CephSources, func(source ceph.Source) (ceph.Assessment, error) {
		question := ceph.Question{
			Source: source, Self: j.opts.IdentifyHost(), Leaving: j.listLeavingPeers(ctx), Probe: j.opts.ProbeCeph, IsIdle: isDaemonIdle,
		}
		return question.Assess(ctx)
	})
	if err == nil || len(found.Running) > 0 {
		j.hadCephDaemons.Store(len(found.Running) > 0)
	}
	verdict := api.ShutdownVerdict{CephDaemons: found.Running}
	if server == nil && !j.hadCephDaemons.Load() {
		return verdict
	}

	guestPools := sync.OnceValue(func() []string { return j.askForGuestPools(ctx) })
	for _, harm := range found.Harms {
		if harm.IsInherent && harm.Service == ceph.OSD && !harm.HasGuests {
			harm.HasGuests = slices.Contains(guestPools(), harm.Subject)
		}
		verdict.Obstacles = append(verdict.Obstacles, describeHarm(harm, &found))
	}
	switch {
	case err != nil:
		verdict.Obstacles = append(verdict.Obstacles, describeMissingAnswer(err))
	case server != nil:
		verdict.Obstacles = append(verdict.Obstacles, judgeOtherClusters(server.CephProcesses, found.Running)...)
	}
	verdict.Obstacles = append(verdict.Obstacles, describeDegradation(&found)...)
	return verdict
}

// isDaemonIdle leaves out the clients on this host, which go offline with it.
func isDaemonIdle(daemon ceph.Daemon) bool {
	usage := host.ReadSockets("/").FindUsage(daemon.Address.Port(), daemon.LegacyPort)
	return usage.IsListening && len(usage.Clients) == 0
}

func newUnanswered(text, remedy string) api.ShutdownObstacle {
	return newStorageObstacle(finding.ID(finding.CephUnanswered), api.ShutdownHarmful, text, remedy)
}

func describeMissingAnswer(err error) api.ShutdownObstacle {
	serves := "it " + host.ServerCeph.Describe()
	switch {
	case errors.Is(err, ceph.ErrNoAccess):
		id := finding.NewID(finding.Server, string(host.ServerCeph))
		obstacle := newStorageObstacle(id, api.ShutdownUnknown, serves+" whose state is unknown", installKey)
		obstacle.AcceptIf = "you have checked that Ceph can do without this host"
		return obstacle
	case errors.Is(err, ceph.ErrNoManager):
		return newUnanswered("no manager of Ceph reports where the data is", "start ceph-mgr")
	case errors.Is(err, ceph.ErrNoAnswer), errors.Is(err, context.DeadlineExceeded):
		return newUnanswered(serves+" that does not answer", "make sure that `ceph status` shows a quorum and an active manager")
	}

	obstacle := newUnanswered(serves+" whose state is unknown ("+cleanText(err.Error())+")", "set up the agent's access as the Ceph guide says")
	obstacle.Risk, obstacle.IsBlocking = api.ShutdownUnknown, true
	return obstacle
}

// harmTerms describe the harm that a service's layout causes.
var harmTerms = map[ceph.Service]struct {
	kind         finding.Kind
	noun, remedy string
	// stretchRemedy replaces remedy if a site lacks something.
	stretchRemedy string
}{
	ceph.OSD:     {finding.CephPool, "pool", "give the pool more copies on other hosts", "place the pool's copies on two hosts of each site"},
	ceph.MDS:     {finding.CephFileSystem, "file system", "add a standby metadata server on another host", ""},
	ceph.Monitor: {finding.CephMonitors, "", "run monitors on at least three hosts", "run monitors on two hosts of each site"},
}

func describeHarm(harm ceph.Harm, found *ceph.Assessment) api.ShutdownObstacle {
	terms := harmTerms[harm.Service]
	subject, verb := "Ceph", "would"
	if harm.Subject != "" {
		subject += " " + terms.noun + " " + cleanText(harm.Subject)
	}
	if harm.HasGuests {
		subject += ", which holds guests' disks,"
	}
	if harm.IsUnproven {
		verb = "might"
	}
	daemons := slices.DeleteFunc(slices.Clone(found.Running), func(name string) bool { return !strings.HasPrefix(name, string(harm.Service)) })
	text := fmt.Sprintf("%s %s stop serving I/O without %s (%.200s)", subject, verb, names.ListFew(daemons), cleanText(harm.Reason))

	if !harm.IsInherent {
		return describeOutage(path.Join(string(harm.Service), harm.Subject), text, found)
	}
	if harm.IsStretch {
		terms.remedy = terms.stretchRemedy
	}
	obstacle := newStorageObstacle(finding.NewID(terms.kind, harm.Subject), api.ShutdownHarmful, text, terms.remedy)
	if harm.Subject != "" && !harm.HasGuests {
		obstacle.AcceptIf = ifUnneeded
	}
	return obstacle
}

func describeOutage(subject, text string, found *ceph.Assessment) api.ShutdownObstacle {
	remedy := awaitRecovery
	switch {
	case len(found.Down) > 0:
		text += ", with no response from " + names.ListFew(found.Down)
		remedy = "bring that back, and " + awaitRecovery
	case len(found.Leaving) > 0:
		text += ", counting " + names.ListFew(found.Leaving) + " as offline (drained, or about to reboot)"
		remedy = "finish that maintenance first"
	case len(found.Faults) > 0:
		text += ", while Ceph is degraded (" + joinFaults(found.Faults) + ")"
	}
	return newStorageObstacle(finding.NewID(finding.CephOutage, subject), api.ShutdownHarmful, text, remedy)
}

// describeDegradation returns what Ceph lacks, which is no harm by itself.
func describeDegradation(found *ceph.Assessment) (obstacles []api.ShutdownObstacle) {
	for _, name := range found.Down {
		obstacle := newStorageObstacle(finding.NewID(finding.CephDown, name), api.ShutdownDegraded, "Ceph's "+name+" is down", "start it")
		obstacle.AcceptIf = "it is to stay down"
		obstacles = append(obstacles, obstacle)
	}

	if found.IsRecovering {
		text := "Ceph is recovering (" + cmp.Or(joinFaults(found.Faults), "an OSD has just gone up or down") + ")"
		obstacles = append(obstacles, newStorageObstacle(finding.ID(finding.CephRecovery), api.ShutdownDegraded, text, awaitRecovery))
	}
	return obstacles
}

func joinFaults(faults []string) string { return cleanText(strings.Join(faults, "; ")) }

func (j *ShutdownJudge) listLeavingPeers(ctx context.Context) (leaving []ceph.Host) {
	for _, peer := range j.askPeers(ctx) {
		if isLeaving(peer) {
			leaving = append(leaving, ceph.NewPeer(peer.Name, peer.Gossip.Tags.RPCAddr))
		}
	}
	return leaving
}

// askFirst returns the answer of the first source that is set up.
func askFirst[Answer any](sources []ceph.Source, ask func(ceph.Source) (Answer, error)) (answer Answer, err error) {
	for _, source := range sources {
		if answer, err = ask(source); !errors.Is(err, ceph.ErrNoAccess) {
			return answer, err
		}
	}
	return answer, ceph.ErrNoAccess
}
