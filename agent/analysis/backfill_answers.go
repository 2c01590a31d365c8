package analysis

import (
	"context"
	"fmt"
	"time"

	"headroom/agent/history"
	"headroom/agent/vms"
	"headroom/planner"
)

const (
	methodFind  = "find-history"  // []span -> the IDs of the VMs of which the host has history in that time
	methodFetch = "fetch-history" // the ID of a VM -> []vms.Past
)

func (s *Backfill) answerFind(ctx context.Context, _ planner.HostID, spans []span) (found []string, err error) {
	if len(spans) > maxVMsPerRequest {
		return nil, fmt.Errorf("ask about at most %d VMs at once", maxVMsPerRequest)
	}
	for _, asked := range spans {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if asked.To.Sub(asked.From) > longestGap {
			return nil, fmt.Errorf("ask about at most %s of history", longestGap)
		}
		points, err := asked.readPoints(s.opts.History, history.CPUDemand)
		if err != nil {
			return nil, err
		}
		if len(points) > 0 {
			found = append(found, asked.VM)
		}
	}
	return found, nil
}

func (s *Backfill) answerFetch(ctx context.Context, _ planner.HostID, vm string) ([]vms.Past, error) {
	series, err := vms.ReadPast(s.opts.History, vm, time.Now())
	for i := range series {
		series[i].CoreSpeed = s.opts.CoreSpeed()
	}
	if err == nil && len(series) > 0 && s.opts.Habits != nil {
		series[0].Unmeasured, err = s.opts.Habits.ListUnmeasured(ctx, vm)
	}
	return series, err
}
