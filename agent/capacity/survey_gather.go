package capacity

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/planner/packing"
)

const (
	// gatherTime and gatherBytes are what all hosts together may take for their sheets.
	gatherTime  = 8 * time.Second
	gatherBytes = 256 << 20
)

// Reports has the capacity reports of the hosts that have answered.
type Reports struct {
	Received    []*packing.HostReport
	Unreachable []api.SilentHost // sorted by name
	// UnreachableInZone has one unreachable host of each zone, by the zone's name in lower case.
	UnreachableInZone map[string]string
	// HasUnknownLiveHost is true if a host that is alive has not reported its capacity.
	HasUnknownLiveHost bool

	speed float64 // of this host's cores
	// frozenAt is the present for all questions about these reports; zero: the clock runs on.
	frozenAt time.Time
}

// Gather asks some peers and this host for their sheets.
func (s *Surveyor) Gather(ctx context.Context, peers []cluster.Host, q packing.Query) (Reports, error) {
	return s.gatherReports(ctx, peers, reportRequest{Query: q})
}

// GatherWithDegraded is Gather, but a peer that lacks data reports its last known VMs and takes no others.
func (s *Surveyor) GatherWithDegraded(ctx context.Context, peers []cluster.Host, q packing.Query) (Reports, error) {
	return s.gatherReports(ctx, peers, reportRequest{Query: q, AcceptsDegraded: true})
}

// GatherFromDegradedHost is Gather, but this host reports its VMs even if it lacks data. Its peers must not lack any.
func (s *Surveyor) GatherFromDegradedHost(ctx context.Context, peers []cluster.Host, q packing.Query) (Reports, error) {
	return s.gatherReports(ctx, peers, reportRequest{Query: q, acceptsOwnDegraded: true})
}

func (s *Surveyor) gatherReports(ctx context.Context, peers []cluster.Host, q reportRequest) (Reports, error) {
	done, err := s.asking.Acquire(ctx)
	if err != nil {
		return Reports{}, err
	}
	defer done()
	budget := &cluster.Budget{MaxBytes: gatherBytes}
	ask := func(ctx context.Context, h cluster.Host) (*packing.HostReport, error) {
		if h.IsSelf {
			return s.buildOwnReport(q)
		}
		return s.readReport(ctx, h, q, budget)
	}
	replies := cluster.AskAll(ctx, append(slices.Clip(peers), s.opts.Hosts.Self()), gatherTime, ask)
	out := newReports(replies, s.opts.View.Host().CoreSpeed)
	s.opts.Hosts.Remember(out.Received)
	return out, nil
}

func newReports(replies cluster.Replies[*packing.HostReport], speed float64) Reports {
	out := Reports{Received: replies.ListAnswers(), Unreachable: replies.ListMissing(), UnreachableInZone: map[string]string{}, speed: speed}
	for _, r := range replies {
		if r.Missing == nil || r.Host.IsSelf {
			continue
		}
		out.HasUnknownLiveHost = out.HasUnknownLiveHost || r.Host.CanAnswer()
		if r.Host.Zone != "" {
			out.UnreachableInZone[strings.ToLower(r.Host.Zone)] = r.Host.Name
		}
	}
	return out
}

// NewCluster returns the cluster of some reports. It takes each host to have the processor and the disks of each VM.
func (s *Surveyor) NewCluster(g *Reports) *packing.Cluster {
	return packing.NewCluster(g.Received, g.speed, s.opts.View.Policy(), g.findPresent())
}

func (g *Reports) findPresent() time.Time { return cmp.Or(g.frozenAt, time.Now()) }

// DescribeUnreachable continues a sentence with the first host that is missing.
func DescribeUnreachable(unreachable []api.SilentHost) string {
	if len(unreachable) == 0 {
		return ""
	}
	return fmt.Sprintf("; hosts that gave no answer: %d, such as %s (%s)", len(unreachable), unreachable[0].Host, unreachable[0].Problem)
}
