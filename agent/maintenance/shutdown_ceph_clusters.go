package maintenance

import (
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/agent/host"
	"headroom/internal/finding"
	"headroom/internal/names"
)

// judgeOtherClusters refuses if a Ceph process of this host is none of the daemons that the asked cluster has here.
func judgeOtherClusters(processes []host.CephProcess, checked []string) []api.ShutdownObstacle {
	unchecked := listUncheckedDaemons(processes, checked)
	if len(unchecked) == 0 {
		return nil
	}

	text := "it runs Ceph daemons that are starting, or belong to another cluster than the one that the agent asks (" +
		cleanText(names.ListFew(unchecked)) + ")"
	remedy := "look for them in `ceph node ls`"

	obstacle := newStorageObstacle(finding.ID(finding.CephOtherCluster), api.ShutdownUnknown, text, remedy)
	obstacle.AcceptIf = "you have checked that their cluster can do without this host"

	return []api.ShutdownObstacle{obstacle}
}

// listUncheckedDaemons lets each checked daemon stand for one process, because two clusters may both have an osd.0.
func listUncheckedDaemons(processes []host.CephProcess, checked []string) (unchecked []string) {
	unmatched := slices.Clone(checked)

	// A process without an ID may be any daemon of its service, so it comes last.
	compareIDs := func(a, b host.CephProcess) int { return strings.Compare(b.ID, a.ID) }

	for _, process := range slices.SortedFunc(slices.Values(processes), compareIDs) {
		i := slices.IndexFunc(unmatched, func(name string) bool {
			return name == process.Name() || process.ID == "" && strings.HasPrefix(name, process.Service)
		})
		if i < 0 {
			unchecked = append(unchecked, process.Name())
			continue
		}

		unmatched = slices.Delete(unmatched, i, i+1)
	}

	slices.Sort(unchecked)

	return unchecked
}
