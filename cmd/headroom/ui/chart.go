package ui

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/agent/units"
	"headroom/internal/measure"
)

// plot maps times and cores to the coordinates of a picture.
type plot struct {
	From, To                 time.Time
	Left, Right, Top, Bottom float64
	Most                     float64 // cores at Top
}

func (p *plot) x(t time.Time) float64 {
	share := t.Sub(p.From).Seconds() / p.To.Sub(p.From).Seconds()
	return tenth(p.Left + (p.Right-p.Left)*min(1, max(0, share)))
}

func (p *plot) y(cores float64) float64 {
	return tenth(p.Bottom - (p.Bottom-p.Top)*min(1, max(0, cores/p.Most)))
}

// tenth rounds a coordinate, which keeps pages small.
func tenth(v float64) float64 { return math.Round(v*10) / 10 }

// point is a value at a time.
type point struct {
	at    time.Time
	value float64
}

// runs returns the values of a curve within the plot, cut where one is not known. Each
// value stands in the middle of its step.
func (p *plot) runs(c api.Curve, values []*float64) [][]point {
	var out [][]point
	var run []point
	step := time.Duration(c.StepS * float64(time.Second))
	for i, v := range values {
		at := c.From.Add(step*time.Duration(i) + step/2)
		if v == nil || at.Before(p.From.Add(-step)) || at.After(p.To.Add(step)) {
			if len(run) > 0 {
				out, run = append(out, run), nil
			}
			continue
		}
		run = append(run, point{at, *v})
	}
	if len(run) > 0 {
		out = append(out, run)
	}
	return out
}

// line returns the path of a line through the values.
func (p *plot) line(runs [][]point) string {
	var b strings.Builder
	for _, run := range runs {
		for i, v := range run {
			b.WriteByte("ML"[min(i, 1)])
			fmt.Fprintf(&b, "%g %g", p.x(v.at), p.y(v.value))
		}
	}
	return b.String()
}

// area returns the path of the areas between the values and the bottom of the plot.
func (p *plot) area(runs [][]point) string {
	var b strings.Builder
	for _, run := range runs {
		fmt.Fprintf(&b, "M%g %g", p.x(run[0].at), p.Bottom)
		for _, v := range run {
			fmt.Fprintf(&b, "L%g %g", p.x(v.at), p.y(v.value))
		}
		fmt.Fprintf(&b, "L%g %gZ", p.x(run[len(run)-1].at), p.Bottom)
	}
	return b.String()
}

// band returns the path of the areas between two curves of the same steps.
func (p *plot) band(low, high [][]point) string {
	if len(low) != len(high) {
		return ""
	}
	var b strings.Builder
	for i, top := range high {
		if len(top) != len(low[i]) {
			return ""
		}
		for j, v := range top {
			b.WriteByte("ML"[min(j, 1)])
			fmt.Fprintf(&b, "%g %g", p.x(v.at), p.y(v.value))
		}
		for _, v := range slices.Backward(low[i]) {
			fmt.Fprintf(&b, "L%g %g", p.x(v.at), p.y(v.value))
		}
		b.WriteByte('Z')
	}
	return b.String()
}

// curves are the paths of past demand and its forecast.
type curves struct {
	History, HistoryLine string
	Fan, Median          string
	Levels               []level
	CapY                 float64 // of the capacity line
	plot
}

// newCurves draws what was and what is forecast. capacity is where the line stands. The
// forecast begins where the past ends.
func newCurves(p plot, history, next api.Curve, capacity float64, now time.Time) curves {
	p.Most = capacity * 1.25
	c := curves{plot: p, CapY: p.y(capacity)}
	c.Levels = p.listLevels(capacity, measure.RoughCores)
	known := upToNow(p.runs(history, history.Cores), history.StepS, now)
	c.History, c.HistoryLine = p.area(known), p.line(known)
	median, high := startNow(p.runs(next, next.Cores), now), startNow(p.runs(next, next.P90), now)
	c.Fan, c.Median = p.band(median, high), p.line(median)
	return c
}

// upToNow adds the last value once more, now, so that there is no gap before the forecast.
func upToNow(runs [][]point, stepS float64, now time.Time) [][]point {
	if n := len(runs); n > 0 {
		last := runs[n-1][len(runs[n-1])-1]
		if now.Sub(last.at).Seconds() < 3*stepS && now.After(last.at) {
			runs[n-1] = append(runs[n-1], point{now, last.value})
		}
	}
	return runs
}

// startNow moves the beginning of a forecast to now, so that nothing is drawn over the past.
func startNow(runs [][]point, now time.Time) [][]point {
	for i, run := range runs {
		for len(run) > 1 && !run[1].at.After(now) {
			run = run[1:]
		}
		if i == 0 && len(run) > 0 {
			run[0].at = now
		}
		runs[i] = run
	}
	return runs
}

// level is a mark on the value axis.
type level struct {
	Y     float64
	Label string
}

func (p *plot) listLevels(highest float64, format func(float64) string) []level {
	if highest <= 0 {
		return nil
	}
	return []level{{p.y(highest), format(highest)}, {p.y(highest / 2), format(highest / 2)}, {p.y(0), "0"}}
}

// roundScale rounds a positive value up to a round number of units, whose half is round too.
func roundScale(value, unit float64) float64 {
	decade := unit * math.Pow(10, math.Floor(math.Log10(value/unit)))
	for _, factor := range []float64{1, 1.2, 1.6, 2, 2.4, 3, 3.2, 4, 5, 6, 6.4, 8} {
		if value <= factor*decade {
			return factor * decade
		}
	}
	return 10 * decade
}

// roundMemoryScale is roundScale for MiB, in the binary unit in which they are shown.
func roundMemoryScale(mib float64) float64 {
	return roundScale(mib, math.Pow(1024, math.Floor(math.Log2(max(1, mib))/10)))
}

// tick is a time on the axis.
type tick struct {
	X     float64
	Label string
}

// tickSteps are the distances that ticks can have.
var tickSteps = []time.Duration{time.Minute, 2 * time.Minute, 5 * time.Minute, 15 * time.Minute, 30 * time.Minute,
	time.Hour, 3 * time.Hour, 6 * time.Hour, 12 * time.Hour, units.Day, 2 * units.Day, 7 * units.Day, 14 * units.Day, 28 * units.Day,
	56 * units.Day, 112 * units.Day}

// ticks returns the times on the axis, at most n and some.
func (p *plot) ticks(n int) []tick {
	step := tickSteps[len(tickSteps)-1]
	for _, s := range tickSteps {
		if p.To.Sub(p.From) <= s*time.Duration(n) {
			step = s
			break
		}
	}
	_, zone := p.From.Local().Zone() // so that ticks stand at whole hours of the day
	offset := time.Duration(zone) * time.Second
	var out []tick
	for t := p.From.Add(offset).Truncate(step).Add(step - offset); t.Before(p.To); t = t.Add(step) {
		label := t.Local().Format("15:04")
		if step >= units.Day || step >= 3*time.Hour && label == "00:00" {
			label = t.Local().Format("Jan 2")
		}
		if step > 31*units.Day {
			label = t.Local().Format("Jan 2006")
		}
		if x := p.x(t); x > p.Left+16 && x < p.Right-16 { // the label must fit
			out = append(out, tick{x, label})
		}
	}
	return out
}

// span is the time that a page shows, back and ahead.
type span struct {
	Name        string // in the address
	Text        string
	Back, Ahead time.Duration
	Day         bool // the forecast of the next day is shown, not that of the next minutes
}

var (
	spanMinutes = span{Name: "minutes", Text: "minutes", Back: 12 * time.Minute, Ahead: 3 * time.Minute}
	spanDay     = span{Name: "day", Text: "a day", Back: 8 * time.Hour, Ahead: 16 * time.Hour, Day: true}
)

// upTo returns the span with room for a forecast of the next minutes.
func (s span) upTo(soon api.Curve) span {
	s.Ahead = max(time.Minute, time.Duration(float64(len(soon.Cores))*soon.StepS*1.1*float64(time.Second)))
	return s
}

// next returns the forecast that fits to the span.
func (s span) next(soon, day api.Curve) api.Curve {
	if s.Day {
		return day
	}
	return soon
}
