// Package projection has the load that the planner expects of a host or a VM, and its peak.
// planner.Host.ProjectUsualLoad makes it, and the charts and the plan both read it.
// It must do no I/O and read no clock.
package projection

import (
	"math"
	"slices"
	"time"
)

const (
	// WeekStep is the resolution of Curve.Week, and DayStep that of Curve.Day.
	WeekStep = 5 * time.Minute
	DayStep  = 15 * time.Minute

	// fadeTime is how long the near forecast takes to pass into that of the day. The planner expects the present to last as long.
	fadeTime = 45 * time.Minute

	day  = 24 * time.Hour
	week = 7 * day
)

// Resources is the number of curves of a Load: CPU, memory, disk and network.
const Resources = 4

// Load has a curve for each resource, in cores, MiB and bytes per second.
type Load [Resources]Curve

// Estimate is an expected load with its 90th percentile.
type Estimate struct{ Expected, High float64 }

// Curve is the load on one limit.
type Curve struct {
	At time.Time
	// Pool names the disk or uplink; empty: it is the whole resource.
	Pool string
	// Measure is the direction of that uplink, or the requests or the bytes of that disk.
	Measure string
	// Limit is the load from which guests slow down; 0: it is not known.
	Limit float64
	// IsKnown is false if no guest's demand is.
	IsKnown bool
	Present float64
	// Near is the load after Horizon.
	Near    Estimate
	Horizon time.Duration
	// Day has the forecast from the end of Week on; empty: there is none yet.
	Day []Estimate
	// Week has the history of the present guests, up to the last complete step. It may be shorter than a week.
	Week []float32
	// UsualWeek is Week with at least the usual load of each hour; nil: no older weeks are known.
	UsualWeek []float32

	// isUsual is true if Day is derived from Week.
	isUsual bool
}

func (c *Curve) findWeekEnd() time.Time { return c.At.Truncate(WeekStep) }

// FindForecastEnd returns from when EstimateAt only repeats a week.
func (c *Curve) FindForecastEnd() time.Time {
	if len(c.Day) == 0 {
		return c.At.Add(c.Horizon)
	}
	return c.findWeekEnd().Add(time.Duration(len(c.Day)) * DayStep)
}

// HistoryAt returns NaN for a time outside Week.
func (c *Curve) HistoryAt(at time.Time) float64 { return c.readWeek(c.Week, at) }

func (c *Curve) findRepeatedWeek() []float32 {
	if c.UsualWeek != nil {
		return c.UsualWeek
	}
	return c.Week
}

func (c *Curve) readWeek(steps []float32, at time.Time) float64 {
	stepsAgo := int(c.findWeekEnd().Sub(at.Truncate(WeekStep)) / WeekStep)
	if stepsAgo < 1 || stepsAgo > len(steps) {
		return math.NaN()
	}
	return float64(steps[len(steps)-stepsAgo])
}

// EstimateAt returns the load at a time from now on. Both values may be NaN, and High is NaN for a repeated week.
func (c *Curve) EstimateAt(at time.Time) Estimate {
	ahead := max(0, at.Sub(c.At))
	switch {
	case !c.IsKnown:
		return Estimate{math.NaN(), math.NaN()}
	case ahead <= c.Horizon:
		progress := float64(ahead) / float64(max(1, c.Horizon))
		return Estimate{c.Present + progress*(c.Near.Expected-c.Present), c.Present + progress*(c.Near.High-c.Present)}
	case at.Before(c.FindForecastEnd()):
		e := c.dayAt(at)
		left := max(0, 1-float64(ahead-c.Horizon)/float64(fadeTime))
		offset := left * (c.Near.Expected - c.dayAt(c.At.Add(c.Horizon)).Expected)
		return Estimate{max(0, e.Expected+offset), max(0, e.High+offset)}
	}
	return Estimate{c.readWeek(c.findRepeatedWeek(), at.Add(-week)), math.NaN()}
}

func (c *Curve) dayAt(at time.Time) Estimate { return c.Day[at.Sub(c.findWeekEnd())/DayStep] }

// Without returns the expected load after a part of it has left. The percentiles stay as they are.
func (l Load) Without(part *Load) Load {
	for r := range l {
		c, leaving := &l[r], &part[r]
		c.Present = max(0, c.Present-leaving.Present)
		c.Near.Expected = max(0, c.Near.Expected-leaving.Near.Expected)

		c.Day = slices.Clone(c.Day)
		for step := range min(len(c.Day), len(leaving.Day)) {
			c.Day[step].Expected = max(0, c.Day[step].Expected-leaving.Day[step].Expected)
		}

		c.Week = subtractWeek(c.Week, leaving.Week)
		c.UsualWeek = subtractWeek(c.UsualWeek, leaving.findRepeatedWeek())

		if c.isUsual {
			c.ExpectUsualDay()
		}
	}
	return l
}

func subtractWeek(whole, part []float32) []float32 {
	rest := slices.Clone(whole)
	for ago := 1; ago <= min(len(rest), len(part)); ago++ {
		load := &rest[len(rest)-ago]
		*load = max(0, *load-part[len(part)-ago])
	}
	return rest
}
