package longterm

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"
	_ "time/tzdata" // a bare machine has no time zones
)

const sampleLength = 5 * time.Minute

// tuesdayNight is after the working hours.
var tuesdayNight = time.Date(2027, time.January, 12, 22, 0, 0, 0, time.UTC)

// listSamples returns the history of some days before now. A negative demand means that the guest was off.
func listSamples(now time.Time, days int, findCores func(time.Time) float64) (samples []Sample) {
	for at := now.AddDate(0, 0, -days); at.Before(now); at = at.Add(sampleLength) {
		if cores := findCores(at); cores >= 0 {
			samples = append(samples, Sample{At: at, Cores: cores})
		}
	}
	return samples
}

func runIf(isOn func(time.Time) bool) func(time.Time) float64 {
	return func(at time.Time) float64 {
		if isOn(at) {
			return 1
		}
		return -1
	}
}

func isDaytime(at time.Time) bool { return at.Hour() >= 7 && at.Hour() < 19 }

func isOfficeHour(at time.Time) bool {
	return isDaytime(at) && at.Weekday() != time.Saturday && at.Weekday() != time.Sunday
}

func learnHabit(now time.Time, days int, isOn func(time.Time) bool) Habit {
	return LearnHabit(listSamples(now, days, runIf(isOn)), sampleLength, nil, now)
}

func TestHabitRepeatsTheWeek(t *testing.T) {
	habit := learnHabit(tuesdayNight, 21, isOfficeHour)
	for at := range iterateSlots(tuesdayNight, Week) {
		if want := isOfficeHour(at); habit.IfOff.Covers(at) != want || habit.IfRunning.Covers(at) != want {
			t.Fatalf("on %s the guest should be expected to run: %t", FormatTime(at), want)
		}
	}
}

func TestHabitNeedsThreeDays(t *testing.T) {
	for days, hasHabit := range map[int]bool{0: false, 2: false, 3: true} {
		if habit := learnHabit(tuesdayNight, days, isDaytime); (habit.IfOff != nil) != hasHabit {
			t.Errorf("after %d days, the guest should keep a place: %t", days, hasHabit)
		}
	}
}

func TestOneOutageMakesNoBreak(t *testing.T) {
	ranBesideOneNight := func(at time.Time) bool { return at.Day() != 10 || isDaytime(at) }
	if habit := learnHabit(tuesdayNight, 21, ranBesideOneNight); habit.IfRunning != nil {
		t.Error("the guest is expected to be off again")
	}
}

func TestOnlyAGuestThatHasComeBackIsExpected(t *testing.T) {
	for name, c := range map[string]struct {
		isOn       func(time.Time) bool
		isExpected bool
	}{
		"on until it was shut down": {isOn: func(at time.Time) bool { return at.Day() != 12 }},
		"one outage of an hour":     {isOn: func(at time.Time) bool { return at.Day() != 10 || at.Hour() != 3 }},
		"off for one weekend":       {isOn: func(at time.Time) bool { return at.Day() != 9 && at.Day() != 10 }, isExpected: true},
		"off for an hour each day":  {isOn: func(at time.Time) bool { return at.Hour() != 3 }, isExpected: true},
	} {
		if habit := learnHabit(tuesdayNight, 21, c.isOn); (habit.IfOff != nil) != c.isExpected {
			t.Errorf("%s: the guest should keep a place: %t", name, c.isExpected)
		}
	}
}

func TestHabitFollowsDaylightSavingTime(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}

	afterChange := time.Date(2027, time.March, 28, 22, 0, 0, 0, berlin)
	habit := learnHabit(afterChange, 21, isOfficeHour)
	if first, _ := habit.IfOff.FindFirst(afterChange, Week); first.In(berlin).Format("Mon 15:04") != "Mon 07:00" {
		t.Errorf("the guest is expected at %s", first.In(berlin))
	}
}

func TestGuestsOfTheDayAndOfTheNightAreNotAddedUp(t *testing.T) {
	byDay := learnHabit(tuesdayNight, 21, isDaytime)
	byNight := learnHabit(tuesdayNight, 21, func(at time.Time) bool { return !isDaytime(at) })

	var growth Growth
	growth.AddOff(OffGuests{{MemoryMiB: 1000, Hours: *byDay.IfOff}})
	growth.AddRunning(byNight.IfRunning, 600)
	if kept := growth.FindKept(tuesdayNight, Week); kept.MemoryMiB != 400 || FormatTime(kept.At) != "Wednesday at 07:00 UTC" {
		t.Errorf("for a week, it keeps %+v", kept)
	}
	if kept := growth.FindKept(tuesdayNight, 8*time.Hour); kept.MemoryMiB != 0 {
		t.Errorf("for the night, it keeps %+v", kept)
	}
}

func TestManyGuestsKeepAllTheirMemory(t *testing.T) {
	hours := learnHabit(tuesdayNight, 21, isDaytime).IfOff
	var all []OffGuest
	for i := range 3 * maxOffGuests {
		all = append(all, OffGuest{ID: fmt.Sprint(i), MemoryMiB: 10, Hours: *hours, Load: NewSteadyLoad(1)})
	}

	guests := NewOffGuests(all, tuesdayNight)
	var growth Growth
	growth.AddOff(guests)
	if kept := growth.FindKept(tuesdayNight, Week); !guests.IsValid() || kept.MemoryMiB != 30*maxOffGuests {
		t.Errorf("%d places keep %+v", len(guests), kept)
	}
}

// learnMonthlyPeak returns 60 days of a guest that needs 20 cores for an hour on one day of each month, and else one.
func learnMonthlyPeak(day int) *Load {
	samples := listSamples(tuesdayNight, 60, func(at time.Time) float64 {
		if at.Day() == day && at.Hour() == 9 {
			return 20
		}
		return 1
	})
	return LearnLoad(samples, sampleLength, nil, tuesdayNight)
}

func TestOnlyCoincidingPeaksOverload(t *testing.T) {
	same := FindOverload(learnMonthlyPeak(30), []*Load{learnMonthlyPeak(30)}, 32, tuesdayNight)
	if math.Abs(same.CoreSeconds-2*8*3600) > 1 || same.At.Format("01-02 15:04") != "12-30 09:00" {
		t.Errorf("two peaks of 40 cores on 32 give %+v", same)
	}
	if other := FindOverload(learnMonthlyPeak(30), []*Load{learnMonthlyPeak(1)}, 32, tuesdayNight); other.CoreSeconds > 0 {
		t.Errorf("peaks on different days give %+v", other)
	}
}

func TestLoadOfAnEarlierHostIsKeptUntilItIsTooOld(t *testing.T) {
	for daysLater, peak := range map[int]float64{30: 20, 80: 1} {
		now := tuesdayNight.AddDate(0, 0, daysLater)
		own := listSamples(now, daysLater, func(time.Time) float64 { return 1 })
		if load := LearnLoad(own, sampleLength, learnMonthlyPeak(30), now); math.Abs(load.Peak-peak) > 0.1 {
			t.Errorf("after %d days the peak is %.2f cores, want %g", daysLater, load.Peak, peak)
		}
	}
}

// Whatever another host sends is refused, or gives finite results.
func FuzzOffGuests(f *testing.F) {
	valid, err := json.Marshal(OffGuests{{ID: "a", MemoryMiB: 1024, Load: learnMonthlyPeak(30)}})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(valid)
	f.Add([]byte(`[{"memory_mib":1e300}]`))
	f.Add([]byte(`[{"hours":"AAAA"}]`))
	f.Add([]byte(`[{"load":{"first_hour":-9223372036854775808,"levels":"/w==","peak_cores":1e308}}]`))

	f.Fuzz(func(t *testing.T, text []byte) {
		var guests OffGuests
		if json.Unmarshal(text, &guests) != nil || !guests.IsValid() {
			return
		}

		var growth Growth
		growth.AddOff(guests)
		sum := growth.FindKept(tuesdayNight, Week).MemoryMiB
		for _, g := range guests {
			if g.Load != nil {
				sum += FindOverload(g.Load, []*Load{g.Load.KeepLastWeek()}, 1, tuesdayNight).CoreSeconds
			}
		}
		if math.IsNaN(sum) || math.IsInf(sum, 0) {
			t.Errorf("%s gives %g", text, sum)
		}
	})
}

func TestUnmeasuredTimeIsNoBreak(t *testing.T) {
	now := time.Date(2027, 1, 13, 12, 0, 0, 0, time.UTC)
	hoursAgo := func(from, until float64) Period {
		at := func(hours float64) time.Time { return now.Add(-time.Duration(hours * float64(time.Hour))) }
		return Period{From: at(from), Until: at(until)}
	}
	outages := Periods{hoursAgo(82, 81), hoursAgo(58, 57), hoursAgo(34, 33)}

	for name, c := range map[string]struct {
		gaps, unmeasured Periods
		isExpectedBack   bool
	}{
		"seen off":                {gaps: Periods{hoursAgo(10, 4)}, isExpectedBack: true},
		"its agent was stopped":   {gaps: Periods{hoursAgo(10, 4)}, unmeasured: Periods{hoursAgo(10, 4)}},
		"briefly seen off":        {gaps: Periods{hoursAgo(10, 4)}, unmeasured: Periods{hoursAgo(9.5, 4)}},
		"its host slept":          {gaps: Periods{hoursAgo(10, 4)}, unmeasured: Periods{hoursAgo(9.5, 4.5)}, isExpectedBack: true},
		"an outage of each night": {gaps: outages, unmeasured: outages},
	} {
		isOn := func(at time.Time) bool {
			return !slices.ContainsFunc(c.gaps, func(p Period) bool { return !at.Before(p.From) && at.Before(p.Until) })
		}

		habit := LearnHabit(listSamples(now, 10, runIf(isOn)), sampleLength, c.unmeasured, now)
		if (habit.IfOff != nil) != c.isExpectedBack || habit.IfRunning != nil {
			t.Errorf("%s: expected back: %t; expected to stop: %t", name, habit.IfOff != nil, habit.IfRunning != nil)
		}
	}
}

func TestPeriodsOfAnotherHostAreBounded(t *testing.T) {
	now := time.Date(2027, 1, 13, 12, 0, 0, 0, time.UTC)
	periods := []Period{{From: now.Add(time.Hour), Until: now.Add(-time.Hour)}, {From: now, Until: now.Add(Week)}}

	for i := range 1000 {
		from := now.Add(-time.Duration(i+1) * time.Minute)
		periods = append(periods, Period{From: from, Until: from.Add(time.Second)})
	}

	joined := JoinPeriods(periods, now)
	if len(joined) != maxPeriods || !joined[maxPeriods-1].From.Equal(now.Add(-time.Minute)) {
		t.Errorf("%d periods, the last %v", len(joined), joined[len(joined)-1])
	}
}
