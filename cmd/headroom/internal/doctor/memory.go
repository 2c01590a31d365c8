package doctor

import (
	"context"
	"fmt"
	"math"

	"headroom/agent/api"
)

// checkMemory says whether the hosts have memory for their VMs, and for VMs that are to move.
func checkMemory(ctx context.Context, client *api.Client) []Finding {
	cluster, err := client.Cluster(ctx, 0)
	if err != nil { // the check of the agent says why
		return nil
	}
	return judgeMemory(cluster.Hosts)
}

func judgeMemory(hosts []api.ClusterHost) []Finding {
	const check = "memory"
	var own *api.MemoryUse
	known, full, highest := 0, 0, 0.0
	for _, h := range hosts {
		if h.Overview == nil || h.Overview.MemoryUse == nil { // silent, or an older agent
			continue
		}
		use := h.Overview.MemoryUse
		known, highest = known+1, max(highest, use.Share())
		if use.Share() > use.Overcommit {
			full++
		}
		if h.Self {
			own = use
		}
	}
	if own == nil {
		return nil
	}
	// A tenth more than the fullest host has leaves room for a move.
	fix := fmt.Sprintf("if the VMs share memory through KSM or balloons, set planner.memory_overcommit = %.1f on each host and restart its agent",
		math.Ceil(10*highest+1)/10)
	text := fmt.Sprintf("its VMs have %.0f %% of this host's memory", 100*own.Share())
	switch {
	case full == known && known > 1:
		text = fmt.Sprintf("no VM can move: all %d hosts that have answered are overcommitted", known)
		return []Finding{newWarning(check, text, fix)}
	case own.Share() > own.Overcommit:
		return []Finding{newWarning(check, text+", so it takes no more", "move VMs away, or, "+fix)}
	}
	return []Finding{newOK(check, text)}
}
