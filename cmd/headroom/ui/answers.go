package ui

import (
	"context"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/display"
)

// How long the answers about the history are kept.
const (
	hourLifetime    = 10 * time.Second
	historyLifetime = time.Minute
	sizesLifetime   = 5 * time.Minute
)

// recentAnswers are shared by all pages and browsers.
type recentAnswers struct {
	loads     recentCache[string, api.Loads]
	incidents recentCache[incidentQuery, api.IncidentList]
	sizes     recentCache[string, api.SizeFindings]
}

type incidentQuery struct {
	vm   string
	back time.Duration
}

// askLoads takes a version, which makes it ask again as soon as that changes.
func (s *Server) askLoads(q api.LoadQuery, version string) *answer[api.Loads] {
	lifetime := historyLifetime
	if q.Span == api.SpanHour {
		lifetime = hourLifetime
	}
	return s.recent.loads.findOrLoad(q.Encode()+version, lifetime, func(ctx context.Context) (api.Loads, error) {
		loads, err := s.opts.Client.Loads(ctx, q)
		return loads, markPartial(loads.Missing, err)
	})
}

// askIncidents takes the UUID of a guest, or "" for all.
func (s *Server) askIncidents(vm string, back time.Duration) *answer[api.IncidentList] {
	return s.recent.incidents.findOrLoad(incidentQuery{vm, back}, historyLifetime, func(ctx context.Context) (api.IncidentList, error) {
		now := s.findPresent()
		list, err := s.opts.Client.Incidents(ctx, vm, api.Period{From: now.Add(-back), To: now})
		return list, markPartial(list.Missing, err)
	})
}

// maxNamedGuests is how many UUIDs fit into a request.
const maxNamedGuests = 128

// askSizes takes the UUIDs of the guests that a page shows, or nil for all.
func (s *Server) askSizes(vms []string) *answer[api.SizeFindings] {
	switch {
	case len(vms) > maxNamedGuests:
		vms = nil
	case vms != nil && len(vms) == 0:
		return startAnswer(func(context.Context) (api.SizeFindings, error) { return api.SizeFindings{}, nil })
	}

	key := strings.Join(slices.Sorted(slices.Values(vms)), " ")
	return s.recent.sizes.findOrLoad(key, sizesLifetime, func(ctx context.Context) (api.SizeFindings, error) {
		found, err := s.opts.Client.SizeFindings(ctx, vms)
		return found, markPartial(found.Missing, err)
	})
}

// awaitSizes returns the findings of each guest by its UUID.
func awaitSizes(ctx context.Context, sizes *answer[api.SizeFindings]) (map[string][]display.SizeFinding, gap) {
	found, err := sizes.await(ctx)
	missing := newGap("The size advice", err)
	if len(found.Missing) > 0 {
		missing.Text = "The size advice lacks the history of " + display.Count(len(found.Missing), "host") + "."
	}
	return display.ListSizeFindings(&found), missing
}

func (s *Server) askRules() *answer[api.RuleReport] {
	return startAnswer(func(ctx context.Context) (api.RuleReport, error) {
		return s.opts.Client.CheckRules(ctx, "")
	})
}

// findPresent returns now, or for an assessment when it was made.
func (s *Server) findPresent() time.Time {
	if s.assessment != nil {
		return s.assessment.Report.At
	}
	return time.Now()
}
