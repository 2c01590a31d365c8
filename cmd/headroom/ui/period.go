package ui

import (
	"cmp"
	"fmt"
	"net/url"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/display"
	"headroom/internal/units"
)

// formTime is the value of an input of the type datetime-local.
const formTime = "2006-01-02T15:04"

// defaultLast is the period of a page whose address names none.
const defaultLast = "24h"

var periodPresets = []choice{{"1h", "hour"}, {defaultLast, "day"}, {"7d", "week"}, {"30d", "30 days"}, {"90d", "90 days"}}

// readPeriod reads the parameter to, and from or else last.
func readPeriod(query url.Values) (p api.Period, err error) {
	if query.Get("from") == "" {
		last, err := units.ParseDuration(cmp.Or(query.Get("last"), defaultLast))
		if err != nil {
			return p, fmt.Errorf("%w: last: %w", api.ErrInvalid, err)
		}
		end, err := parseQueryTime(query.Get("to"))
		return api.Period{From: end.Add(-last), To: end}, err
	}
	if p.From, err = parseQueryTime(query.Get("from")); err != nil {
		return p, err
	}
	p.To, err = parseQueryTime(query.Get("to"))
	return p, err
}

// parseQueryTime reads the time of a link or a form. An empty one is now.
func parseQueryTime(text string) (time.Time, error) {
	if text == "" {
		return time.Now(), nil
	}
	for _, layout := range []string{time.RFC3339Nano, formTime} {
		if t, err := time.ParseInLocation(layout, text, time.Local); err == nil {
			return t, nil
		}
	}
	return time.Time{}, fmt.Errorf("%w: %.40q is not a time such as 2026-01-31T14:00", api.ErrInvalid, text)
}

// encodePeriod returns the query of a fixed period. It is in UTC, so that a link means the same to a colleague.
func encodePeriod(from, to time.Time) string {
	return "?from=" + from.UTC().Format(time.RFC3339) + "&to=" + to.UTC().Format(time.RFC3339)
}

// periodPicker is the navigation between periods.
type periodPicker struct {
	Path     string
	Text     string
	Tabs     []tab
	From, To string // for the form
	// Query keeps the period in a link to another page.
	Query string
	// Kept are the other parameters of the page.
	Kept url.Values
}

func newPeriodPicker(path string, query url.Values, p api.Period) periodPicker {
	picker := periodPicker{Path: path, Text: display.Period(p.From, p.To), Kept: url.Values{},
		From: p.From.Local().Format(formTime), To: p.To.Local().Format(formTime)}
	picker.Query = encodePeriod(p.From, p.To)
	isRelative := query.Get("from") == "" && query.Get("to") == ""
	if isRelative {
		picker.Query = "?last=" + url.QueryEscape(cmp.Or(query.Get("last"), defaultLast))
	}
	for _, name := range []string{"sort", "host"} {
		if query.Has(name) {
			picker.Kept.Set(name, query.Get(name))
		}
	}
	addTab := func(text, period string, isCurrent bool) {
		address := strings.TrimSuffix(path+period+"&"+picker.Kept.Encode(), "&")
		picker.Tabs = append(picker.Tabs, tab{link{text, address}, isCurrent})
	}
	for _, preset := range periodPresets {
		addTab(preset.Text, "?last="+preset.Value, isRelative && cmp.Or(query.Get("last"), defaultLast) == preset.Value)
	}
	length := p.To.Sub(p.From)
	addTab("← earlier", encodePeriod(p.From.Add(-length), p.From), false)
	if time.Since(p.To) > time.Minute {
		addTab("later →", encodePeriod(p.To, p.To.Add(length)), false)
	}
	return picker
}
