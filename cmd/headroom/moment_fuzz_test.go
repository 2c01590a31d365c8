package main

import (
	"regexp"
	"strings"
	"testing"
	"time"
)

var fuzzedNow = time.Date(2026, 3, 29, 12, 0, 0, 0, time.FixedZone("CEST", 2*60*60))

func FuzzParsePast(f *testing.F) {
	for _, text := range []string{"2h ago", "yesterday 14:00", "Mon 2pm", "midnight", "Sun 24:00", "31.1.2026", "2026-01-31T14:00Z", "t", "at 9am"} {
		f.Add(text)
	}
	namesDay := regexp.MustCompile(`\d{4}|TODAY|TOMORROW`)
	namesTime := regexp.MustCompile(`\d|[A-Z]{3}`)
	f.Fuzz(func(t *testing.T, text string) {
		history, err := parsePast(text, fuzzedNow)
		upper := strings.ToUpper(text)
		if err == nil && (!namesTime.MatchString(upper) || history.After(fuzzedNow) && !namesDay.MatchString(upper)) {
			t.Errorf("%q is read as %v", text, history.Time)
		}
	})
}

func FuzzParseTimestamp(f *testing.F) {
	for _, text := range []string{"NOW", "2026-01-31T14:00:05Z", "2026-01-31 14:00+05:30", "2026-01-31 14:00:05.5"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		at, ok := parseTimestamp(text, fuzzedNow)
		if ok && text != "NOW" && !strings.HasPrefix(text, at.Format(time.DateOnly)) {
			t.Errorf("%q is read as %v", text, at)
		}
	})
}
