package capacity

import (
	"context"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/planner/packing"
)

const (
	// maxFateHosts is the largest cluster whose answer has the fate of each guest.
	maxFateHosts = 64
	fatesTime    = 8 * time.Second
)

// addFates says what would become of each guest if its host failed now. It adds nothing if that takes too long,
// or if a what-if adds hosts, of which HA knows nothing.
func (q *capacityQuery) addFates(ctx context.Context, out *api.Capacity) {
	if q.scenario.Hosts > 0 || len(q.reports.Received) > maxFateHosts {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, fatesTime)
	defer cancel()

	byHost := q.askUntil(ctx).PredictFates()
	if ctx.Err() != nil {
		return
	}

	for _, report := range q.reports.Received {
		i := slices.IndexFunc(out.Hosts, func(l api.Loss) bool { return l.Name == report.Name })
		if i < 0 {
			continue
		}

		for _, fate := range byHost[report.ID] {
			if slices.Contains(out.NeededForQuorum, report.Name) {
				fate = packing.Fate{VM: fate.VM, Why: "the cluster would lose its quorum"}
			}

			out.Hosts[i].Fates = append(out.Hosts[i].Fates, NewGuestFate(fate, findWorstTime(fate, out.At)))
		}
	}
}

// findWorstTime returns when a failure would lose most of a guest's data: just before its next replication.
func findWorstTime(fate packing.Fate, now time.Time) time.Time {
	if fate.Replica != nil && fate.Replica.DueAt.After(now) {
		return fate.Replica.DueAt
	}

	return now
}

var fateNames = map[packing.FateKind]api.Fate{
	packing.RestartedByHA:  api.FateHA,
	packing.AwaitsOperator: api.FateOperator,
	packing.Stranded:       api.FateStranded,
}

// NewGuestFate describes the fate of a guest whose host fails at some time.
func NewGuestFate(fate packing.Fate, failsAt time.Time) api.GuestFate {
	out := api.GuestFate{
		VM:                 string(fate.VM.Need.VM),
		Name:               fate.VM.Need.Name,
		Reference:          fate.VM.Reference,
		Fate:               fateNames[fate.Kind],
		Reason:             fate.Why,
		IsHeldForTerraform: fate.VM.IsHeldForTerraform,
	}

	if fate.To != nil {
		out.Host = fate.To.Name
	}

	if fate.Replica != nil {
		out.DataLossS = api.Seconds(max(0, failsAt.Sub(fate.Replica.SyncedAt)).Round(time.Second))
	}

	return out
}
