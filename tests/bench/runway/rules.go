package main

import (
	"math"

	"gonum.org/v1/gonum/stat"

	"headroom/agent/trend"
)

const yearDays = 365

// forecast says in how many days a limit is reached. Beyond the horizon, that is no date.
type forecast struct {
	findSpan func(limit float64) trend.Span
	horizon  float64
}

// rule fits the last days of a history.
type rule struct {
	name string
	days int
	fit  func(daily []float64) forecast
}

// rules begins with the two of the JSON line.
var rules = []rule{
	{"headroom", yearDays, fitProduct},
	{"straight line, up to a year", yearDays, fitLine},
	{"headroom, only 13 weeks", 91, fitProduct},
	{"headroom, only 8 weeks", 56, fitProduct},
	{"headroom, only 4 weeks", 28, fitProduct},
	{"straight line, 8 weeks", 56, fitLine},
}

func fitProduct(daily []float64) forecast {
	_, fitted := trend.History{Cores: daily, AllocatedMiB: daily}.FitTrends() // the recording has allocations
	return forecast{func(limit float64) trend.Span { return fitted.FindLimit(fitted.Level, limit) }, float64(fitted.HorizonDays())}
}

// fitLine continues the last week's median with the slope of least squares.
func fitLine(daily []float64) forecast {
	days := make([]float64, len(daily))
	for day := range days {
		days[day] = float64(day)
	}
	_, slope := stat.LinearRegression(days, daily, nil, false)
	level := findWeekLevel(daily, len(daily)) + slope*week/2

	findSpan := func(limit float64) trend.Span {
		left := math.Inf(1)
		if slope > 0 {
			left = max(0, (limit-level)/slope)
		}
		return trend.Span{Earliest: left, Expected: left, Latest: left}
	}
	return forecast{findSpan, yearDays}
}
