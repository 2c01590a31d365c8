package main

import (
	"maps"
	"slices"
	"time"

	"headroom/predict/longterm"
)

const (
	weekHours = week * 24
	// spareShare is the capacity beyond the median weekly peak of the surroundingWeeks.
	spareShare       = 0.25
	surroundingWeeks = 13
	// An estimate is too low if the peak exceeds it by clearExcess.
	clearExcess = 0.1
)

// peakScores are in percent.
type peakScores struct {
	HolidayUnderestimates         float64 `json:"holiday_underestimates_percent"`
	HolidayUnderestimatesLastWeek float64 `json:"holiday_underestimates_by_last_week_percent"`
	NeedlessRisks                 float64 `json:"needless_risks_percent"`
	NeedlessByLastWeek            float64 `json:"needless_verdicts_by_last_week_percent"`
	NeedlessHighWeeks             float64 `json:"needless_high_weeks_percent"`
	AddedNeedlessVerdicts         float64 `json:"added_needless_verdicts_percent"`
	WithinHigh                    float64 `json:"within_high_percent"`
}

// hourlyDemand is that of a region, from a midnight on.
type hourlyDemand struct {
	from  time.Time
	cores []float32
}

func newHourlyDemand(hours map[time.Time]float64) hourlyDemand {
	times := slices.SortedFunc(maps.Keys(hours), time.Time.Compare)
	demand := hourlyDemand{from: times[0]}

	for at := times[0]; !at.After(times[len(times)-1]); at = at.Add(time.Hour) {
		demand.cores = append(demand.cores, float32(hours[at]))
	}

	return demand
}

func (d hourlyDemand) findTime(hour int) time.Time {
	return d.from.Add(time.Duration(hour) * time.Hour)
}

func (d hourlyDemand) findPeakFrom(hour int) float64 {
	return longterm.FindPeak(d.cores[hour:][:weekHours])
}

// expectFrom goes the way of an agent: it learns the load, and sends its older weeks.
func (d hourlyDemand) expectFrom(hour int) longterm.Expected {
	now, first := d.findTime(hour), hour-int(longterm.ExpectedWindow.Hours())

	var samples []longterm.Sample
	for past := first; past < hour; past++ {
		samples = append(samples, longterm.Sample{At: d.findTime(past), Cores: float64(d.cores[past])})
	}

	lastWeek := d.cores[hour-weekHours : hour]
	sent := longterm.LearnLoad(samples, time.Hour, nil, now).KeepOlderWeeks(now)

	return sent.CutOlderWeeks(now, lastWeek).Expect(longterm.FindPeak(lastWeek), now, now, longterm.Week)
}

func (d hourlyDemand) findLimitAround(hour int) float64 {
	var peaks []float64
	for offset := -surroundingWeeks / 2; offset <= surroundingWeeks/2; offset++ {
		if from := hour + offset*weekHours; from >= 0 && from+weekHours <= len(d.cores) {
			peaks = append(peaks, d.findPeakFrom(from))
		}
	}

	slices.Sort(peaks)

	return (1 + spareShare) * peaks[len(peaks)/2]
}

// scorePeaks asks about the coming week at each midnight.
func scorePeaks(regions []hourlyDemand) peakScores {
	var holiday, holidayByLast, risks, byLast, highWeeks, verdicts, within share

	for _, d := range regions {
		for hour := int(longterm.ExpectedWindow.Hours()); hour+weekHours <= len(d.cores); hour += 24 {
			expected, came, limit := d.expectFrom(hour), d.findPeakFrom(hour), d.findLimitAround(hour)

			if now := d.findTime(hour); now.Month() == time.January && now.Day() <= week {
				holiday.addCase(came > (1+clearExcess)*expected.Usual)
				holidayByLast.addCase(came > (1+clearExcess)*expected.Last)
			}

			fits, saysFits := came <= limit, expected.Last <= limit

			byLast.addCase(fits && !saysFits)
			risks.addCase(fits && saysFits && expected.Usual > limit)
			highWeeks.addCase(fits && expected.Usual <= limit && expected.High > limit)
			verdicts.addCase(fits && saysFits && expected.IsQuiet() && expected.Usual > limit)
			within.addCase(came <= expected.High)
		}
	}

	return peakScores{
		HolidayUnderestimates:         holiday.toPercent(),
		HolidayUnderestimatesLastWeek: holidayByLast.toPercent(),
		NeedlessRisks:                 risks.toPercent(),
		NeedlessByLastWeek:            byLast.toPercent(),
		NeedlessHighWeeks:             highWeeks.toPercent(),
		AddedNeedlessVerdicts:         verdicts.toPercent(),
		WithinHigh:                    within.toPercent(),
	}
}
