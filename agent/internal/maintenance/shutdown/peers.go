package shutdown

import (
	"context"
	"time"

	"headroom/agent/api"
	"headroom/agent/internal/cluster/hostcall"
	"headroom/agent/internal/cluster/hosts"
	"headroom/planner"
)

const (
	methodAdmission = "admission" // nothing -> api.Admission
	peerTimeout     = 2 * time.Second
)

// ServePeers lets other hosts ask whether this one is drained.
func (j *Judge) ServePeers() {
	hostcall.Handle(j.opts.Mesh, methodAdmission, func(context.Context, planner.HostID, struct{}) (api.Admission, error) {
		admission, _ := j.opts.OwnAdmission()
		return admission, nil
	})
}

// askPeers returns the live peers with their present admission. Gossip lags by a planning round, in which two drained
// hosts could each rely on the other. It counts only for a peer that does not answer.
func (j *Judge) askPeers(ctx context.Context) (peers []hosts.Host) {
	replies := hosts.AskAll(ctx, j.opts.ListLivePeers(), peerTimeout, func(ctx context.Context, peer hosts.Host) (api.Admission, error) {
		return hostcall.Call[api.Admission](ctx, j.opts.Mesh, peer.ID, methodAdmission, struct{}{})
	})
	for _, reply := range replies {
		if reply.Missing == nil {
			reply.Host.Admission = reply.Answer
		}
		peers = append(peers, reply.Host)
	}
	return peers
}
