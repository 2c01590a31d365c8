package socket

import (
	"context"
	"fmt"

	"headroom/agent/api"
)

var _ api.PowerSource = (*Source)(nil)

var errNoPower = fmt.Errorf("%w: this agent does not support sleep", api.ErrConflict)

// Power says whether this host may sleep, and which others do.
func (s *Source) Power() api.Power {
	if s.opts.Power == nil {
		return api.Power{State: api.PowerAwake, Sleepers: []api.Sleeper{}}
	}
	return s.opts.Power.Power()
}

// OrderSleep lets this host empty itself and switch itself off.
func (s *Source) OrderSleep(ctx context.Context, r api.SleepRequest) (api.Power, error) {
	if s.opts.Power == nil {
		return api.Power{}, errNoPower
	}
	return s.opts.Power.OrderSleep(ctx, r)
}

// WakeHost begins to wake a host.
func (s *Source) WakeHost(ctx context.Context, host string) (api.Power, error) {
	if s.opts.Power == nil {
		return api.Power{}, errNoPower
	}
	return s.opts.Power.WakeHost(ctx, host)
}
