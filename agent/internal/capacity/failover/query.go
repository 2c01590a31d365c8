package failover

import (
	"context"
	"fmt"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/internal/capacity/runway"
	"headroom/agent/internal/capacity/survey"
	"headroom/planner/room"
)

// The parts of an answer are computed in this order, each with its own time limit. A part that reaches it is unknown.
const (
	lossesTime  = survey.CompareTime
	runwayTime  = 15 * time.Second
	surplusTime = 10 * time.Second
	// answerTime limits all together, since clients wait for a minute.
	answerTime = 55 * time.Second
)

// capacityQuery is the work on one api.Capacity.
type capacityQuery struct {
	reports  survey.Reports
	comparer *survey.Comparer
	scenario *room.Scenario // nil: the cluster as it is
}

// newCluster returns the cluster for one part of the answer. It asks its hosts until ctx ends.
func (q *capacityQuery) newCluster(ctx context.Context) room.Changed {
	cluster := q.comparer.NewCluster(ctx)
	if q.scenario == nil {
		return room.Changed{Cluster: cluster}
	}
	return cluster.Apply(*q.scenario)
}

func (s *Checker) checkCapacity(ctx context.Context, asked api.Scenario) (api.Capacity, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	reports, err := s.opts.Surveyor.Gather(ctx, s.opts.Hosts.ListPeers(), room.Query{Profiles: true, Devices: true})
	if err != nil {
		return api.Capacity{}, err
	}
	q := &capacityQuery{reports: reports, comparer: s.opts.Surveyor.NewCachingComparer(&reports)}
	_, measured := s.opts.Surveyor.NewCluster(&reports).SumCapacity()
	var scenario room.Scenario
	if !asked.IsZero() {
		if len(reports.Received) == 0 {
			return api.Capacity{}, fmt.Errorf("%w: no host has reported its capacity; see `headroom status`", api.ErrConflict)
		}
		if scenario, err = resolveScenario(&asked, reports.Received, measured.Memory); err != nil {
			return api.Capacity{}, err
		}
		q.scenario = &scenario
	}
	out, losses := q.checkLosses(ctx)
	if !asked.IsZero() {
		out.Scenario = &asked
	}
	remaining := survey.Reports{Received: listRemaining(reports.Received, scenario)}
	out.Storage, out.Notes = s.opts.Surveyor.GatherStorage(ctx, &remaining)
	if losses == nil {
		cancel() // the other parts need the same comparisons, and more
	}
	out.Runway = s.computeRunway(ctx, q, runway.Input{Reports: remaining.Received, MeasuredCores: measured.CPU, Storage: out.Storage})
	if len(out.Silent)+len(out.Unplaced) == 0 {
		out.Surplus = q.findSurplus(ctx, losses, s.opts.Hosts.ListSleepingNames())
	}
	out.Notes = slices.Concat(q.comparer.ListNotes(), s.opts.Hosts.ListSleepNotes("when a host fails, or to restore N+1"), out.Notes)
	return out, nil
}

// checkLosses returns the part of the answer about N+1. The losses are nil if it has reached its time limit.
func (q *capacityQuery) checkLosses(ctx context.Context) (api.Capacity, *room.Losses) {
	ctx, cancel := context.WithTimeout(ctx, lossesTime)
	defer cancel()
	cluster := q.newCluster(ctx)
	losses := cluster.CheckLosses()
	out := describeCapacity(&q.reports, &losses, cluster.Unplaced)
	if q.comparer.HasExpired() {
		dropUnproven(&out)
		return out, nil
	}
	return out, &losses
}

// dropUnproven removes all that may rest on a comparison for which there was no time. What fits is proven.
func dropUnproven(c *api.Capacity) {
	for _, losses := range [][]api.Loss{c.Hosts, c.Zones} {
		for i, l := range losses {
			if !l.Fits || len(c.Unplaced) > 0 {
				losses[i] = api.Loss{Name: l.Name, VMs: l.VMs, Containers: l.Containers, Homeless: []api.HomelessVM{}, HasTimedOut: true}
			}
			if l.Drain != nil && !l.Drain.Empties {
				losses[i].Drain = nil
			}
		}
	}
	c.More, c.Unplaced = []api.MoreVMs{}, nil
}

// findSurplus returns the hosts that could be off. Without losses they are unknown.
func (q *capacityQuery) findSurplus(ctx context.Context, losses *room.Losses, asleep []string) *api.Surplus {
	unknown := &api.Surplus{Always: []string{}, Daily: []string{}, Asleep: asleep, HasTimedOut: true}
	if losses == nil {
		return unknown
	}
	ctx, cancel := context.WithTimeout(ctx, surplusTime)
	defer cancel()
	found, hasTimedOut := q.newCluster(ctx).FindSurplusUntil(losses, func() bool { return ctx.Err() != nil })
	if hasTimedOut {
		return unknown
	}
	return newSurplus(found, asleep)
}
