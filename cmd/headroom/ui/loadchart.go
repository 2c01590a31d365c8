package ui

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/display"
	"headroom/internal/units"
	"headroom/internal/verdict"
	"headroom/planner/projection"
)

// loadPixels is the height of a plot in pages/load.html.
const loadPixels = 130

// loadChart shows one resource of a host or a guest: its past, forecast and limit. Positions are in percent of its width.
type loadChart struct {
	Name, Link string
	Caption    string
	// Facts follow the caption, and Notes the chart.
	Facts, Notes []string
	Ticks        []tick
	Levels       []level
	NowX         float64
	Limit        *level // nil: none is known

	// These are paths.
	PastArea, PastLine, Band, Expected, Repeated, Planned, Yesterday, InGuest string

	Imported, Repeats    *band
	Overloads, Incidents []band
	Migrations           []marker
	// Values has the text of each step, for pages/chart.js. Step says what a past one is.
	Values, Step string
}

// HasYesterday reports whether a chart has that line.
func (v *loadView) HasYesterday() bool {
	return slices.ContainsFunc(v.Charts, func(c loadChart) bool { return c.Yesterday != "" })
}

// marker is a moment with a label, which may be empty where it would cover another.
type marker struct {
	X                   float64
	Text, Label, Anchor string
}

// loadDrawer draws one curve of an answer.
type loadDrawer struct {
	timelineCharts
	curve  *api.LoadCurve
	now    time.Time
	step   time.Duration
	format func(float64) string
}

func newLoadDrawer(loads *api.Loads, curve *api.LoadCurve) *loadDrawer {
	d := &loadDrawer{curve: curve, now: loads.At, step: time.Duration(loads.StepS * float64(time.Second))}
	d.format = func(amount float64) string { return display.FormatLoad(curve.Resource, amount) }
	d.timelineCharts = newTimeAxis(loads.From, loads.From.Add(time.Duration(2*len(curve.Past)-1)*d.step), 9)

	highest := curve.Limit
	if curve.Present != nil {
		highest = max(highest, *curve.Present)
	}
	for _, values := range []api.Values{curve.Past, curve.Expected, curve.High, curve.Planned, curve.Yesterday, curve.InGuest} {
		_, peak := summarizeValues(values)
		highest = max(highest, peak)
	}
	d.axis.Most = roundScale(max(1.05*highest, findLeastTop(curve.Resource)), 1)
	if curve.Resource == api.ResourceMemory {
		d.axis.Most = roundMemoryScale(max(1.05*highest, 1))
	}
	return d
}

// findLeastTop keeps noise from looking like load where no limit gives the scale.
func findLeastTop(resource api.Resource) float64 {
	if resource == api.ResourceCPU {
		return 1
	}
	return 1e6
}

func (d *loadDrawer) findPastStart(step int) time.Time {
	return d.axis.From.Add(time.Duration(step) * d.step)
}

func (d *loadDrawer) findFutureStart(step int) time.Time {
	return d.findPastStart(len(d.curve.Past) - 1 + step)
}

func (d *loadDrawer) isRepeated(start time.Time) bool { return !start.Before(d.curve.RepeatsFrom) }

// drawLoad returns the chart of a curve. incidents are those of its host or guest.
func drawLoad(loads *api.Loads, item *api.Load, curve *api.LoadCurve, incidents []api.ClusterIncident) loadChart {
	d := newLoadDrawer(loads, curve)
	c := loadChart{Name: item.Name, Caption: d.describePresent(), Ticks: d.Ticks, NowX: d.newBand(d.now, d.now, "").X}
	scale := plot{Bottom: loadPixels, Most: d.axis.Most}
	c.Levels = scale.listLevels(d.axis.Most, d.format)
	if curve.Limit > 0 {
		c.Limit = &level{scale.y(curve.Limit), "limit " + d.format(curve.Limit)}
	}

	d.addPaths(&c)
	d.addPeriods(&c)
	c.Overloads = d.listOverloads()
	c.Migrations = d.listMarkers(item.Migrations)
	c.Values, c.Step = d.describeSteps(), describeStep(d.step)

	for i := range incidents {
		incident := &incidents[i]
		if incident.Resource == curve.Resource && incident.To.After(d.axis.From) {
			b := d.newBand(incident.From, incident.To, verdict.DescribeIncidentOf(incident, item.Name))
			b.Width, b.Link = max(b.Width, minBandWidth), incidentLink(display.AboutIncident(&incidents[i], item.Name))
			c.Incidents = append(c.Incidents, b)
		}
	}
	return c
}

func (d *loadDrawer) describeLoad(load float64) string {
	if d.curve.Limit > 0 {
		return fmt.Sprintf("%s (%s)", d.format(load), units.FormatPercent(load/d.curve.Limit))
	}
	return d.format(load)
}

// measureNames say what the curve of each resource is.
var measureNames = map[api.Resource]string{
	api.ResourceCPU:     "CPU demand",
	api.ResourceMemory:  "resident memory",
	api.ResourceDisk:    "disk I/O",
	api.ResourceNetwork: "network traffic",
}

func (d *loadDrawer) describePresent() string {
	measure := measureNames[d.curve.Resource]
	if d.curve.Pool != "" {
		measure += " of " + d.curve.Pool
	} else if d.curve.Resource == api.ResourceNetwork {
		measure += " in the busier direction"
	}

	parts := []string{measure}
	if d.curve.Present != nil {
		parts = append(parts, "now "+d.describeLoad(*d.curve.Present))
	}
	if d.curve.Limit == 0 {
		parts = append(parts, "no known limit")
	}
	return strings.Join(parts, ", ")
}

func (d *loadDrawer) addPaths(c *loadChart) {
	curve, axis := d.curve, &d.axis
	past := listRuns(curve.Past, d.findPastStart, axis.From, d.now)
	expected := listRuns(curve.Expected, d.findFutureStart, d.now, curve.RepeatsFrom)
	high := listRuns(curve.High, d.findFutureStart, d.now, curve.RepeatsFrom)

	if present := curve.Present; present != nil && len(expected) > 0 && len(high) > 0 { // both sides meet at the present load
		expected[0][0].value, high[0][0].value = *present, *present
		if n := len(past); n > 0 && d.now.Sub(past[n-1][len(past[n-1])-1].at) <= d.step {
			past[n-1] = append(past[n-1], point{d.now, *present})
		}
	}

	c.PastArea, c.PastLine = axis.area(past), axis.line(past)
	c.Band, c.Expected = axis.band(expected, high), axis.line(expected)
	c.Repeated = axis.line(listRuns(curve.Expected, d.findFutureStart, curve.RepeatsFrom, axis.To))
	c.Planned = axis.line(listRuns(curve.Planned, d.findFutureStart, d.now, axis.To))
	c.Yesterday = axis.line(listRuns(curve.Yesterday, d.findPastStart, axis.From, axis.To))
	c.InGuest = axis.line(listRuns(curve.InGuest, d.findPastStart, axis.From, d.now))
}

// addPeriods marks what is not measured or not forecast.
func (d *loadDrawer) addPeriods(c *loadChart) {
	if until := d.curve.ImportedUntil; !until.IsZero() {
		first := slices.IndexFunc(d.curve.Past, func(v float64) bool { return !math.IsNaN(v) })
		c.Imported = new(d.newBand(d.findPastStart(max(0, first)), until, "history of the present guests"))
	}

	repeats := d.newBand(d.curve.RepeatsFrom, d.axis.To, "repeats "+nameRepeatedWeek(d.curve.RepeatsUsualWeek))
	switch {
	case d.curve.Present == nil:
		c.Repeats = new(d.newBand(d.now, d.axis.To, "no forecast"))
	case c.Repeated == "" && repeats.HasLabel():
		repeats.Text = "too little history for a forecast"
		c.Repeats = &repeats
	case repeats.HasLabel():
		c.Repeats = &repeats
	}

	if d.curve.IsPastOfAllPools {
		c.Notes = append(c.Notes, "The limit and the forecast are those of "+d.curve.Pool+". The past includes the host's other devices.")
	} else if d.repeatsOtherLoad() {
		c.Notes = append(c.Notes, "The coming week repeats the load of the guests that run here now, wherever they ran.")
	}
}

// repeatsOtherLoad reports whether the repeated week visibly differs from the past one for some hours.
func (d *loadDrawer) repeatsOtherLoad() bool {
	const visibleShare, leastSteps = 0.25, 6
	if weekStep, _ := api.SpanWeek.Steps(); d.step != weekStep {
		return false
	}

	steps := 0
	for step, load := range d.curve.Expected {
		if d.isRepeated(d.findFutureStart(step)) && math.Abs(load-d.curve.Past.At(step)) > visibleShare*d.axis.Most {
			steps++
		}
	}
	return steps >= leastSteps
}

// minBandWidth keeps a short overload visible in a week.
const minBandWidth = 0.4

func (d *loadDrawer) listOverloads() (bands []band) {
	add := func(values api.Values, startOf func(int) time.Time) {
		isFull := func(step int) bool { return d.curve.Limit > 0 && values.At(step) >= projection.FullShare*d.curve.Limit }
		first := 0
		for step := range values {
			if !isFull(step - 1) {
				first = step
			}
			if isFull(step) && !isFull(step+1) {
				b := d.newBand(startOf(first), startOf(step+1), "")
				b.Width = max(b.Width, minBandWidth)
				bands = append(bands, b)
			}
		}
	}

	if !d.curve.IsPastOfAllPools {
		add(d.curve.Past, d.findPastStart)
	}
	add(d.curve.Expected, d.findFutureStart)
	return bands
}

// listMarkers labels the latest migrations first.
func (d *loadDrawer) listMarkers(migrations []api.PastMigration) (markers []marker) {
	const labelWidth = 28 // enough on a phone
	free := math.Inf(1)
	for _, m := range slices.Backward(migrations) {
		if m.Started.Before(d.axis.From) {
			continue
		}

		mark := marker{X: d.newBand(m.Started, m.Started, "").X, Anchor: "end",
			Text: fmt.Sprintf("%s migrated from %s to %s on %s", m.VMName, m.From, m.To, m.Started.Local().Format(readingTime))}
		if mark.X < free {
			mark.Label, free = m.VMName+" → "+m.To, mark.X-labelWidth
		} else if last := &markers[len(markers)-1]; last.Label != "" && last.X-mark.X < 1 {
			last.Label = strings.TrimSuffix(last.Label, ", …") + ", …"
		}
		if mark.X < labelWidth/2 {
			mark.Anchor = "start"
		}
		markers = append(markers, mark)
	}
	return markers
}
