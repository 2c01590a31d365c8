package socket

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/history"
	"headroom/planner"
)

// minEarlierUse is the least past that is worth reporting. With less, it may be the agent's own first samples.
const minEarlierUse = time.Hour

// readEarlierUse sums the past of a host's VMs from before the agent measured, as an import or a manager has
// given it; nil: there is none. The host counts as full above a share of its usable cores.
func readEarlierUse(store Store, h *planner.Host, fullShare float64, r *api.Report) (*api.EarlierUse, error) {
	until, step := *cmp.Or(r.MeasuredFrom, &r.At), store.RangeStep(r.From, reportStep)
	if until.Sub(r.From) < minEarlierUse {
		return nil, nil
	}
	cores := map[int64]float64{} // by Unix time
	for i := range h.VMs {
		read := func(signal history.Signal) ([]history.Point, error) {
			return store.Range(history.Key{VM: string(h.VMs[i].ID), Signal: signal}, r.From, until, reportStep)
		}
		demand, errDemand := read(history.CPUDemand)
		used, errUsed := read(history.CPUUsed) // what `headroom import` writes
		if err := errors.Join(errDemand, errUsed); err != nil {
			return nil, fmt.Errorf("read the history of %s: %w", h.VMs[i].Name, err)
		}
		for _, p := range addUnwaited(nil, demand, used) {
			cores[p.At.Unix()] += p.Cores
		}
	}
	if time.Duration(len(cores))*step < minEarlierUse {
		return nil, nil
	}
	times := slices.Sorted(maps.Keys(cores))
	peak := slices.MaxFunc(times, func(a, b int64) int { return cmp.Compare(cores[a], cores[b]) })
	use := &api.EarlierUse{From: time.Unix(times[0], 0).UTC(), PeakAt: time.Unix(peak, 0).UTC(), PeakCores: cores[peak],
		UsableCores: float64(h.Capacity.CPU - h.Reserve.CPU)}
	for _, sum := range cores {
		if sum > fullShare*use.UsableCores {
			use.FullS += step.Seconds()
		}
	}
	return use, nil
}
