package planner

import (
	"slices"
	"time"

	"gonum.org/v1/gonum/floats"

	"headroom/internal/names"
	"headroom/internal/units"
	"headroom/planner/risk"
)

const (
	// startShare is the share of the contention of a day that says that it has begun.
	startShare = 0.01
	// A host that finds no destination is stuck only if the foreseen contention begins within imminentTime.
	imminentTime = 30 * time.Minute
)

// recordForeseen notes in the decision to move a candidate which contention the far forecasts foresee, if that is its reason.
func (r *Round) recordForeseen(d *Decision, c *candidate, e *Evaluation) {
	if d.Cause != CauseContention || r.isShortSoon() || CoreSeconds(c.saved.Soon) > e.Cost.Total || !r.isShortLater() {
		return
	}
	far, ok := r.h.withFarForecasts()
	if !ok {
		return
	}
	day := far.resourceLoadsAfterMigrations()
	outlook := day.firstContention(r.p.ContentionProbability)
	if outlook.Resource == "" {
		return
	}
	begins := day.earliestContention()
	d.Foreseen, d.ContentionAt, d.Resource, e.ContentionAt = true, begins, outlook.Resource, begins
	d.Inputs.setForecast(&far, &day)
	d.PredictedContentionDrop = predictDrop(day, &far.VMs[far.indexOfVM(c.VM)], e.Cost.CopyTime)
}

func (d *Decision) foreseesImminentContention() bool {
	return d.Foreseen && d.ContentionAt <= imminentTime
}

// earliestContention is when the expected contention begins to matter, from now.
func (s *resourceLoads) earliestContention() time.Duration {
	steps, _ := s.expectedContention()
	left := startShare * floats.SumCompensated(steps)
	return s.grid.step * time.Duration(max(0, slices.IndexFunc(steps, func(v float64) bool {
		left -= v
		return left <= 0
	})))
}

// reconcileOutlook lets the scenarios by which the host decides say whether contention is near. Unlike the quantiles
// of the forecast, they ignore short bursts, follow a steady rise, and know each disk and uplink.
func (h *Host) reconcileOutlook(forecast Outlook, horizon time.Duration) (out Outlook) {
	const medianProbability = 0.5
	var anyTime time.Time // only the scenarios of the past depend on it
	h = h.withoutWeeks()
	host := h.stayingRiskHost(anyTime, h.listScenarios(anyTime))
	for b := range host.Bounds() {
		present, near := b.LoadAt(&host.Demand, risk.Present), b.LoadAt(&host.Demand, risk.Near)
		found := Outlook{Resource: b.Resource.String(), Probability: medianProbability}
		switch {
		case max(present, near) <= b.Limit:
			continue
		case present > b.Limit:
			found.Probability = 1
		case found.Resource == forecast.Resource:
			found = forecast
		default:
			found.In = time.Duration(float64(max(horizon, h.Lookahead)) * (b.Limit - present) / (near - present))
		}
		if out.Resource == "" || found.In < out.In {
			out = found
		}
	}
	return out
}

// withoutWeeks returns the host with only as much history as the near scenarios need. Summing weeks is most of the work.
func (h *Host) withoutWeeks() *Host {
	short := *h
	short.VMs, short.sums = slices.Clone(h.VMs), nil

	for i := range short.VMs {
		for r := range units.Resources {
			seen := short.VMs[i].Observed.ofResource(r)
			seen.Past, seen.summary = names.Last(seen.Past, leastHistory), nil
		}
	}

	return &short
}
