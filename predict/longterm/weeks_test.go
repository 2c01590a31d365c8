package longterm

import (
	"math"
	"slices"
	"testing"
	"time"
)

var midMorning = time.Date(2027, time.January, 4, 9, 20, 0, 0, time.UTC)

// newMondayLoad has a peak in the two hours from 10:00 on each Monday. The first peak is the latest.
func newMondayLoad(peaks ...float64) *Load {
	var samples []Sample

	for hour := range len(peaks) * weekHours {
		at := midMorning.Truncate(time.Hour).Add(-time.Duration(hour+1) * time.Hour)

		cores := 0.0
		if at.Weekday() == time.Monday && (at.Hour() == 10 || at.Hour() == 11) {
			cores = peaks[hour/weekHours]
		}

		samples = append(samples, Sample{At: at, Cores: cores})
	}

	return LearnLoad(samples, time.Hour, nil, midMorning)
}

func TestUsualIsTheSecondBusiestWeekOrTheLast(t *testing.T) {
	for want, peaks := range map[Expected][]float64{
		{Last: 1, Usual: 8, High: 9, UsualWeek: 4, HighWeek: 2}: {1, 2, 9, 7, 8},
		{Last: 5, Usual: 5, High: 9, HighWeek: 3}:               {5, 4, math.NaN(), 9, 5},
		{Last: 9, Usual: 9, High: 9}:                            {9, 2, 3, 4, 5, 99, 99},
		{Last: 3, Usual: 3, High: 3}:                            {3},
	} {
		if got := ExpectFromPeaks(peaks); got != want {
			t.Errorf("%v gives %+v, want %+v", peaks, got, want)
		}
	}
}

func TestPeakIgnoresOnePercentOfTheSteps(t *testing.T) {
	steps := make([]float32, 200)
	for i := range steps {
		steps[i] = float32(i * 7 % 200)
	}

	if whole, part := FindPeak(steps), FindPeak(steps[:4]); whole != 197 || part != 21 {
		t.Errorf("the peaks are %v and %v", whole, part)
	}
}

func TestOlderWeeksKeepTheirTimeOfDay(t *testing.T) {
	sent := newMondayLoad(0, 0, 255, 102, 51).CutOlderWeeks(midMorning, nil).ToLoad(midMorning)
	weeks := sent.CutOlderWeeks(midMorning, nil)

	atPeak := weeks.Expect(1, midMorning, midMorning.Add(time.Hour), time.Hour)
	if want := (Expected{Last: 1, Usual: 102, High: 255, UsualWeek: 3, HighWeek: 2}); atPeak != want ||
		!atPeak.IsQuiet() {
		t.Errorf("got %+v, want %+v", atPeak, want)
	}

	if before := weeks.Expect(1, midMorning, midMorning, 40*time.Minute); before.High != 1 {
		t.Errorf("until 10:00, it expects %+v", before)
	}

	steps := weeks.ListSteps(2, 12*weekHours, midMorning)
	if first := slices.Index(steps, 255); first != 8 || steps[first+23] != 255 || steps[first+24] != 0 {
		t.Errorf("the peak begins in step %d", first)
	}
}

func TestYoungGuestRepeatsItsLastWeek(t *testing.T) {
	lastWeek := make([]float32, 12*weekHours)
	for step := 8; step < 20; step++ { // from 10:00
		lastWeek[step] = 6
	}

	young := newMondayLoad(6, 3)
	weeks := young.CutOlderWeeks(midMorning, lastWeek)

	if got := weeks[0][1]; math.Abs(float64(got)-3) > 0.1 || weeks[1][1] != 6 || weeks[3][1] != 6 || weeks[3][2] != 0 {
		t.Errorf("from 10:00 it had %v, %v and %v cores", got, weeks[1][1], weeks[3][1])
	}

	if !young.Covers(midMorning) || newMondayLoad(6).Covers(midMorning) {
		t.Error("only a load of more than a week covers an older one")
	}
}
