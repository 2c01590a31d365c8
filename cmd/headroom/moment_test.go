package main

import (
	"testing"
	"time"
)

func TestMomentsAtAChangeOfTheClocks(t *testing.T) {
	for _, c := range []struct{ zone, now, written, want string }{
		{"America/New_York", "2026-03-07T20:00:00-05:00", "02:00", "2026-03-08T03:00:00-04:00"},
		{"America/New_York", "2026-03-08T01:45:00-05:00", "02:30", "2026-03-08T03:00:00-04:00"},
		{"America/New_York", "2026-03-07T20:00:00-05:00", "2026-03-08 02:30:00", "2026-03-08T03:00:00-04:00"},
		{"America/New_York", "2026-10-31T20:00:00-04:00", "01:30", "2026-11-01T01:30:00-04:00"},
		{"America/New_York", "2026-11-01T01:10:00-05:00", "01:30", "2026-11-01T01:30:00-05:00"},
		{"Europe/Berlin", "2026-03-28T20:00:00+01:00", "Sun 02:30", "2026-03-29T03:00:00+02:00"},
		{"Europe/Berlin", "2026-10-24T20:00:00+02:00", "tomorrow 02:30", "2026-10-25T02:30:00+02:00"},
		{"Europe/Berlin", "2026-10-24T20:00:00+02:00", "03:00", "2026-10-25T03:00:00+01:00"},
		{"Europe/Berlin", "2026-10-24T20:00:00+02:00", "2026-10-25 02:30+01:00", "2026-10-25T02:30:00+01:00"},
		{"America/Santiago", "2026-09-05T20:00:00-04:00", "2026-09-06", "2026-09-06T01:00:00-03:00"},
		{"America/Santiago", "2026-09-05T00:30:00-04:00", "Sun 12:00", "2026-09-06T12:00:00-03:00"},
		{"Australia/Lord_Howe", "2026-04-04T20:00:00+11:00", "01:45", "2026-04-05T01:45:00+11:00"},
	} {
		zone, err := time.LoadLocation(c.zone)
		if err != nil {
			t.Fatal(err)
		}
		now, err := time.Parse(time.RFC3339, c.now)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := parseMoment(c.written, now.In(zone)); err != nil || got.Format(time.RFC3339) != c.want {
			t.Errorf("%q at %s in %s is %v, want %s: %v", c.written, c.now, c.zone, got, c.want, err)
		}
	}
}
