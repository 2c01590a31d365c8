package main

import (
	"testing"
	"time"
)

func TestPastTimesAreReadAsMeant(t *testing.T) {
	now := time.Date(2026, 3, 4, 12, 0, 0, 0, time.UTC) // a Wednesday
	for written, want := range map[string]string{
		"yesterday 14:00": "03-03 14:00", "yesterday at 2pm": "03-03 14:00", "14:00": "03-03 14:00", "11:00": "03-04 11:00",
		"Mon 14:00": "03-02 14:00", "Wed 14:00": "02-25 14:00", "2h ago": "03-04 10:00", "7d": "02-25 12:00",
		"yesterday": "03-03 00:00", "2026-01-31 08:15": "01-31 08:15", "2026-01-31T08:15:00+01:00": "01-31 07:15",
	} {
		if got, err := parsePast(written, now); err != nil || got.UTC().Format("01-02 15:04") != want {
			t.Errorf("%q: %v, %v; want %s", written, got.Time, err, want)
		}
	}
	for _, written := range []string{"", "14", "+2h", "03/04/2026", "someday", "yesterday 25:00"} {
		if got, err := parsePast(written, now); err == nil {
			t.Errorf("%q was read as %v", written, got.Time)
		}
	}
}
