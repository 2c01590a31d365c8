package socket

import (
	"context"
	"fmt"

	"headroom/agent/api"
)

var errNoHistoryQueries = fmt.Errorf("%w: this agent does not read the history of the cluster", api.ErrConflict)

// VMTimeline returns the history of a VM from all hosts on which it ran.
func (s *Source) VMTimeline(ctx context.Context, vm string, p api.Period) (api.Timeline, error) {
	if s.opts.Lookback == nil {
		return api.Timeline{}, errNoHistoryQueries
	}
	return s.opts.Lookback.VMTimeline(ctx, vm, p)
}

// HostTimeline returns the history of any host.
func (s *Source) HostTimeline(ctx context.Context, host string, p api.Period) (api.Timeline, error) {
	if s.opts.Lookback == nil {
		return api.Timeline{}, errNoHistoryQueries
	}
	return s.opts.Lookback.HostTimeline(ctx, host, p)
}

// Consumers returns what each VM of the cluster has used.
func (s *Source) Consumers(ctx context.Context, p api.Period) (api.Consumers, error) {
	if s.opts.Lookback == nil {
		return api.Consumers{}, errNoHistoryQueries
	}
	return s.opts.Lookback.Consumers(ctx, p), nil
}

// Diagnose says why a VM was slow.
func (s *Source) Diagnose(ctx context.Context, vm string, p api.Period) (api.Diagnosis, error) {
	if s.opts.Lookback == nil {
		return api.Diagnosis{}, errNoHistoryQueries
	}
	return s.opts.Lookback.Diagnose(ctx, vm, p)
}

// Incidents returns those of the cluster, or of one guest.
func (s *Source) Incidents(ctx context.Context, vm string, p api.Period) (api.IncidentList, error) {
	if s.opts.Lookback == nil {
		return api.IncidentList{}, errNoHistoryQueries
	}
	return s.opts.Lookback.Incidents(ctx, vm, p)
}

// Loads returns the past and the expected load of hosts, or of one guest.
func (s *Source) Loads(ctx context.Context, q api.LoadQuery) (api.Loads, error) {
	if s.opts.Lookback == nil {
		return api.Loads{}, errNoHistoryQueries
	}
	return s.opts.Lookback.Loads(ctx, q)
}

// SizeFindings returns the guests whose size needs attention.
func (s *Source) SizeFindings(ctx context.Context) (api.SizeFindings, error) {
	if s.opts.Lookback == nil {
		return api.SizeFindings{}, errNoHistoryQueries
	}
	return s.opts.Lookback.SizeFindings(ctx), nil
}
