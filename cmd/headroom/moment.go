package main

import (
	"fmt"
	"strings"
	"time"

	"headroom/agent/units"
)

// momentValue is a flag with a time to come. The zero value is none.
type momentValue struct{ time.Time }

func (m *momentValue) Type() string { return "time" }

func (m *momentValue) String() string {
	if m.IsZero() {
		return ""
	}
	return m.Format(time.RFC3339)
}

func (m *momentValue) Set(text string) (err error) {
	m.Time, err = parseMoment(text, time.Now())
	return err
}

// parseMoment reads a date with or without a time, the next "22:00" or "Sat 22:00", or a duration
// from now such as "+2h". Without an offset a time is in the zone of now.
func parseMoment(written string, now time.Time) (time.Time, error) {
	text := strings.ToUpper(strings.Join(strings.Fields(written), " "))
	for _, layout := range []string{"2006-01-02 15:04:05Z07:00", "2006-01-02 15:04Z07:00", time.DateTime, "2006-01-02 15:04", time.DateOnly} {
		if t, err := time.ParseInLocation(layout, strings.Replace(text, "T", " ", 1), now.Location()); err == nil {
			return t, nil
		}
	}
	if d, err := units.ParseDuration(strings.TrimPrefix(strings.TrimSpace(written), "+")); err == nil && d > 0 {
		return now.Add(d), nil
	}
	day, clock, hasDay := strings.Cut(text, " ")
	if !hasDay {
		clock = text
	}
	for _, layout := range []string{"15:04", time.TimeOnly} {
		at, err := time.Parse(layout, clock)
		for ahead := 0; err == nil && ahead <= 7; ahead++ {
			t := time.Date(now.Year(), now.Month(), now.Day()+ahead, at.Hour(), at.Minute(), at.Second(), 0, now.Location())
			if t.After(now) && (!hasDay || len(day) >= 3 && strings.HasPrefix(strings.ToUpper(t.Weekday().String()), day)) {
				return t, nil
			}
		}
	}
	return time.Time{}, fmt.Errorf(`%.40q is not a time: give one such as "22:00", "Sat 22:00", "2027-01-31 22:00" or "+2h"`, written)
}
