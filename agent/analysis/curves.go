package analysis

import (
	"math"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/resource"
	"headroom/agent/trend"
	"headroom/internal/units"
	"headroom/planner/projection"
)

// chartMetrics are those that chartFrame.NewCurves needs.
var chartMetrics = []api.Metric{MetricDemand, api.MetricCPU, api.MetricMemoryResident, api.MetricMemoryUsed,
	MetricDiskDemand, api.MetricDiskRead, api.MetricDiskWrite, api.MetricNetRx, api.MetricNetTx, MetricStorageRx, MetricStorageTx}

// chartFrame has the steps of a chart.
type chartFrame struct {
	// Past ends with the step that contains now. The future begins with that step, and has as many.
	Past timeGrid
}

// newChartFrame returns the steps of a valid span.
func newChartFrame(span api.LoadSpan, now time.Time) chartFrame {
	step, count := span.Steps()
	return chartFrame{timeGrid{From: now.Truncate(step).Add(-time.Duration(count) * step).UTC(), Step: step, Len: count + 1}}
}

// ChooseHistoryGrid returns the steps in which to read the past.
func (f chartFrame) ChooseHistoryGrid() timeGrid {
	return newTimeGrid(f.Past.From, f.Past.End(), min(f.Past.Step, coarseStep))
}

// NewCurves returns one for each resource. The history is in the steps of ChooseHistoryGrid. Before it begins, the
// history of the present guests stands for it.
func (f chartFrame) NewCurves(history metricColumns, load *projection.Load) (all []api.LoadCurve) {
	for r, kind := range trend.Resources {
		projected := &load[r]
		c := api.LoadCurve{Resource: kind, Pool: projected.Pool, Limit: projected.Limit}
		if projected.IsKnown {
			c.Present = api.KnownOrNil(projected.Present)
			c.RepeatsFrom = projected.FindForecastEnd().UTC()
			c.RepeatsUsualWeek = projected.UsualWeek != nil
		}

		c.Expected, c.High = f.SampleFuture(projected)
		c.Past, c.ImportedUntil = f.samplePast(findDemand(history, kind, projected), projected)
		all = append(all, c)
	}
	return all
}

// findYesterday returns a frame whose past has the steps of the whole chart, 24 hours earlier.
func (f chartFrame) findYesterday() chartFrame {
	return chartFrame{timeGrid{From: f.Past.From.Add(-units.Day), Step: f.Past.Step, Len: 2*f.Past.Len - 1}}
}

// sampleStored returns the highest stored value of each step, or nil if there is none.
func (f chartFrame) sampleStored(stored api.Values) api.Values {
	if !slices.ContainsFunc(stored, isKnownValue) {
		return nil
	}

	values, _ := f.samplePast(stored, &projection.Curve{})
	return values
}

// findDemand returns the stored load that a curve continues. It reads a resource as the forecasters do: the use stands
// for a demand that is not stored.
func findDemand(history metricColumns, kind api.Resource, projected *projection.Curve) api.Values {
	of := func(metric api.Metric) api.Values { return history[metric].Mean }
	switch kind {
	case api.ResourceCPU:
		return fillGaps(of(MetricDemand), of(api.MetricCPU))
	case api.ResourceMemory:
		return fillGaps(of(api.MetricMemoryResident), of(api.MetricMemoryUsed))
	case api.ResourceDisk:
		return fillGaps(of(MetricDiskDemand), addValues(of(api.MetricDiskRead), of(api.MetricDiskWrite)))
	}

	received := addValues(of(api.MetricNetRx), of(MetricStorageRx))
	sent := addValues(of(api.MetricNetTx), of(MetricStorageTx))
	switch resource.Measure(projected.Measure) {
	case resource.Incoming:
		return received
	case resource.Outgoing:
		return sent
	}

	busier := make(api.Values, max(len(received), len(sent)))
	for step := range busier {
		busier[step] = findHigher(received.At(step), sent.At(step))
	}
	return busier
}

func fillGaps(values, other api.Values) api.Values {
	filled := make(api.Values, max(len(values), len(other)))
	for step := range filled {
		filled[step] = values.At(step)
		if !isKnownValue(filled[step]) {
			filled[step] = other.At(step)
		}
	}
	return filled
}

// findHigher ignores an unknown value.
func findHigher(a, b float64) float64 {
	if a > b || !isKnownValue(b) {
		return a
	}
	return b
}

func (f chartFrame) samplePast(stored api.Values, projected *projection.Curve) (past api.Values, importedUntil time.Time) {
	fine := f.ChooseHistoryGrid()
	firstStored := slices.IndexFunc(stored, isKnownValue)

	past = f.Past.NewValues()
	for step := range fine.Len {
		load := stored.At(step)
		if firstStored < 0 || step < firstStored {
			load = projected.HistoryAt(fine.StartOf(step))
			if isKnownValue(load) {
				importedUntil = fine.StartOf(step + 1)
			}
		}

		coarse := step * f.Past.Len / fine.Len
		past[coarse] = findHigher(past[coarse], load)
	}
	return roundValues(past), importedUntil
}

// SampleFuture returns the expected load and its 90th percentile.
func (f chartFrame) SampleFuture(projected *projection.Curve) (expected, high api.Values) {
	expected, high = f.Past.NewValues(), f.Past.NewValues()
	stride := min(f.Past.Step, projection.WeekStep)

	for step := range expected {
		start := f.Past.StartOf(f.Past.Len - 1 + step)
		for at := start; at.Before(start.Add(f.Past.Step)); at = at.Add(stride) {
			e := projected.EstimateAt(at)
			expected[step], high[step] = findHigher(expected[step], e.Expected), findHigher(high[step], e.High)
		}
	}

	if projected.Horizon < f.Past.Step { // the samples may have missed the end of a rise
		near := projected.EstimateAt(projected.At.Add(projected.Horizon))
		expected[0], high[0] = findHigher(expected[0], near.Expected), findHigher(high[0], near.High)
	}
	return roundValues(expected), roundValues(high)
}

// roundValues keeps four significant digits of the highest value, which makes an answer smaller.
func roundValues(values api.Values) api.Values {
	highest := findQuantile(values, 1)
	if !(highest > 0) {
		return values
	}

	unit := math.Pow(10, math.Floor(math.Log10(highest))-3)
	for step, value := range values {
		values[step] = math.Round(value/unit) * unit
	}
	return values
}

// MergePast completes a guest's curve with what all its hosts have measured. That replaces gaps and imports.
// The step of a migration has the higher load of both hosts.
func (f chartFrame) MergePast(c *api.LoadCurve, ofHosts []api.LoadCurve) {
	measured, inGuest := f.Past.NewValues(), f.Past.NewValues()
	importedUntil := c.ImportedUntil
	for _, host := range ofHosts {
		for step, load := range host.Past {
			inGuest[step] = findHigher(inGuest[step], host.InGuest.At(step))

			isImported := !f.Past.StartOf(step + 1).After(host.ImportedUntil)
			if isImported || !isKnownValue(load) {
				continue
			}

			measured[step] = findHigher(measured[step], load)
			if since := findLater(f.Past.StartOf(step), host.ImportedUntil); since.Before(importedUntil) {
				importedUntil = since
			}
		}
	}

	if !importedUntil.After(f.Past.From) {
		importedUntil = time.Time{}
	}
	c.Past, c.ImportedUntil = fillGaps(measured, c.Past), importedUntil
	if slices.ContainsFunc(inGuest, isKnownValue) {
		c.InGuest = inGuest
	}
}
