package display

import (
	"fmt"
	"time"

	"headroom/internal/blocker"
	"headroom/internal/units"
)

// Seconds returns a length of time with as many digits as one can use: "80 ms", "1.5 s", "45 s", "2m30s".
func Seconds(s float64) string {
	switch {
	case s > 0 && s < 0.95:
		return fmt.Sprintf("%.0f ms", s*1000)
	case s < 9.95:
		return formatTenths(s) + " s"
	case s < 120:
		return fmt.Sprintf("%.0f s", s)
	}
	return units.FormatDuration(time.Duration(s * float64(time.Second)).Round(time.Second))
}

// OptionalSeconds is Seconds for a length of time that may not be known.
func OptionalSeconds(s *float64) string {
	if s == nil {
		return Absent
	}
	return Seconds(*s)
}

// Time returns the local time of day to the second, for records. It adds the date if t is more than 20
// hours away.
func Time(t time.Time) string {
	t = t.Local()
	if time.Since(t) > 20*time.Hour || time.Until(t) > 20*time.Hour {
		return t.Format("2006-01-02 15:04:05")
	}
	return t.Format("15:04:05")
}

// OptionalTime is Time for a time that may not be known.
func OptionalTime(t *time.Time) string {
	if t == nil {
		return Absent
	}
	return Time(*t)
}

// Clock returns the local time of day to the minute, with the weekday if it is not today's.
func Clock(t, now time.Time) string {
	if sameDay(t, now) {
		return t.Local().Format("15:04")
	}
	return t.Local().Format("Mon 15:04")
}

// describeAge returns a sentence for an answer whose survey is a minute old or older, and else none.
func describeAge(ageS float64) []string {
	if minutes := int(ageS / time.Minute.Seconds()); minutes > 0 {
		return []string{fmt.Sprintf("This is based on the demand of %s ago.", Count(minutes, "minute"))}
	}
	return nil
}

// QuietWait says until when quiet hours hold back mode auto, as a clause.
func QuietWait(until time.Time) string { return blocker.DescribeQuietWait(Clock(until, time.Now())) }

// formatWhen returns a time as it stands in a sentence.
func formatWhen(t, now time.Time) string {
	switch d := t.Sub(now); {
	case d.Abs() < 5*time.Second:
		return "now"
	case d > 0 && d < 2*time.Minute:
		return fmt.Sprintf("in %.0f s", d.Seconds())
	case d < 0 && d > -2*time.Minute:
		return fmt.Sprintf("%.0f s ago", -d.Seconds())
	}
	day := t.Local().Format("on Monday ")
	switch {
	case sameDay(t, now):
		day = ""
	case sameDay(t, now.AddDate(0, 0, 1)):
		day = "tomorrow "
	case sameDay(t, now.AddDate(0, 0, -1)):
		day = "yesterday "
	}
	return day + "at " + t.Local().Format("15:04")
}

func sameDay(a, b time.Time) bool {
	return a.Local().Format(time.DateOnly) == b.Local().Format(time.DateOnly)
}

// RoughDuration returns a length of time for a sentence: "40 seconds", "25 minutes", "3 days".
func RoughDuration(seconds float64) string {
	switch {
	case seconds < 60:
		return Count(int(seconds+0.5), "second")
	case seconds < 90*60:
		return Count(int(seconds/60+0.5), "minute")
	case seconds < 48*3600:
		return Count(int(seconds/3600+0.5), "hour")
	}
	return Count(int(seconds/(24*3600)+0.5), "day")
}

// Minute returns the local date and time, as the flags --at and --since accept it.
func Minute(t time.Time) string { return t.Local().Format("2006-01-02 15:04") }

// Period returns a time range with its zone. It does not repeat the date.
func Period(from, to time.Time) string {
	if zone := from.Local().Format(" MST"); zone != to.Local().Format(" MST") {
		return Minute(from) + zone + " to " + Minute(to) + to.Local().Format(" MST")
	}
	if sameDay(from, to) {
		return Minute(from) + " to " + to.Local().Format("15:04 MST")
	}
	return Minute(from) + " to " + Minute(to) + to.Local().Format(" MST")
}
