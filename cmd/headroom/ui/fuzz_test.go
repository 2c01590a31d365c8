package ui

import (
	"errors"
	"testing"
	"time"

	"headroom/agent/api"
)

func FuzzParseQueryTime(f *testing.F) {
	f.Add("2026-01-31T14:00")
	f.Add("2026-01-31T14:00:05.5+01:00")
	f.Fuzz(func(t *testing.T, text string) {
		at, err := parseQueryTime(text)
		if err != nil && !errors.Is(err, api.ErrInvalid) {
			t.Errorf("untyped error %v", err)
		}
		if year := at.UTC().Year(); err != nil || year < 0 || year > 9999 { // no link can express such a year
			return
		}
		if again, err := parseQueryTime(at.UTC().Format(time.RFC3339Nano)); err != nil || !again.Equal(at) {
			t.Errorf("a link to %v leads to %v, %v", at, again, err)
		}
	})
}
