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
