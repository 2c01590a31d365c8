package failover

import (
	"context"
	"sync"

	"headroom/agent/internal/capacity/runway"
	"headroom/agent/internal/cluster/hostcall"
	"headroom/planner"
)

const methodAdvice = "runway-advice"

// adviceKeeper has the runway's advice that is in force. All hosts use that of the one which watches the runway.
type adviceKeeper struct {
	mu   sync.Mutex
	kept runway.Advice
}

func (k *adviceKeeper) answerPeer(_ context.Context, _ planner.HostID, fresh runway.Advice) (runway.Advice, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !fresh.Confirms(k.kept) {
		k.kept = fresh
	}
	return k.kept, nil
}

// settleAdvice returns the advice in force, or the fresh one if the watching host does not answer.
func (s *Checker) settleAdvice(ctx context.Context, fresh runway.Advice) runway.Advice {
	kept, err := hostcall.CallAny(ctx, s.opts.Mesh, s.opts.ID, s.findRunwayWatcher(), methodAdvice, fresh, s.advice.answerPeer)
	if err != nil {
		return fresh
	}
	return kept
}

// findRunwayWatcher returns the live host with the lowest ID.
func (s *Checker) findRunwayWatcher() planner.HostID {
	lowest := s.opts.ID
	for _, peer := range s.opts.Hosts.ListLivePeers() {
		lowest = min(lowest, peer.ID)
	}
	return lowest
}
