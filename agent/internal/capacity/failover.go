package capacity

import (
	"context"
	"errors"
	"slices"
	"sync"

	"headroom/agent/internal/hosts"
	"headroom/agent/internal/survey"
	"headroom/planner"
	"headroom/planner/room"
)

// NewFailoverCheck returns planner.Round.CheckFailover for a round that probes some destinations. The hosts are
// only asked if it is called.
func (s *Checker) NewFailoverCheck(ctx context.Context, destinations []planner.HostID) func([]planner.VMID, planner.HostID) []planner.Refusal {
	prepare := sync.OnceValues(func() (*room.MoveCheck, error) {
		reports, err := s.survey.Gather(ctx, s.listFailoverPeers(destinations), room.Query{Profiles: true, Devices: true})
		if err != nil {
			return nil, err
		}
		if reports.HasUnknownLiveHost {
			return nil, errors.New("a capacity report is missing" + survey.DescribeUnreachable(reports.Unreachable))
		}
		return s.survey.NewComparer(&reports, nil).NewCluster(ctx).NewMoveCheck(), nil
	})
	return func(vms []planner.VMID, to planner.HostID) []planner.Refusal {
		check, err := prepare()
		if err != nil {
			return []planner.Refusal{{Kind: planner.RefuseUnreachable, Text: "N+1 cannot be checked: " + err.Error()}}
		}
		if why := check.WhyBreaksFailover(vms, s.node.ID, to); why != "" {
			return []planner.Refusal{{Kind: planner.RefuseFailover, Text: why}}
		}
		return nil
	}
}

// listFailoverPeers returns all live peers, or in a large cluster the destinations and a random sample of the others.
func (s *Checker) listFailoverPeers(destinations []planner.HostID) []hosts.Host {
	var required, others []hosts.Host
	for _, m := range s.node.Hosts.ListLivePeers() {
		if slices.Contains(destinations, m.ID) {
			required = append(required, m)
		} else {
			others = append(others, m)
		}
	}
	return append(required, drawPeers(others, max(0, surveyedHosts-1-len(required)))...)
}
