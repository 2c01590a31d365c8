package drain

import (
	"fmt"
	"time"

	"headroom/agent/api"
	"headroom/agent/orders"
	"headroom/planner"
)

var errAbsence = fmt.Errorf("%w: give a maintenance duration of at most a week", api.ErrInvalid)

// NewOrder checks the request for a drain, and returns it as it is kept.
func NewOrder(r api.DrainRequest, now time.Time) (orders.Drain, error) {
	limits, err := planner.NewCopyLimits(r.AllowThrottling, r.MaxDowntimeMS)
	if err != nil {
		return orders.Drain{}, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	order := orders.Drain{
		At: now, OrderedAt: now, RequestedAt: now.UTC(), Reason: r.Reason, Force: r.Force, Limits: limits,
		WithDisks: r.WithDisks, DeleteSource: r.DeleteSource, Offline: r.Offline, RestartContainers: r.RestartContainers,
	}
	if !(r.ForS >= 0 && r.ForS <= week.Seconds()) {
		return order, errAbsence
	}
	order.Lasts = time.Duration(r.ForS * float64(time.Second))
	if r.EmptyBy == nil {
		return order, nil
	}
	if order.At = *r.EmptyBy; !order.At.After(now) || order.At.After(now.AddDate(1, 0, 1)) {
		return order, fmt.Errorf("%w: give a time within the next year by which the host is to be empty", api.ErrInvalid)
	}
	return order, nil
}

// newPlannerOrder returns the options of a drain as the planner needs them.
func newPlannerOrder(order orders.Drain) planner.DrainOrder {
	return planner.DrainOrder{
		Forced: order.Force, WithDisks: order.WithDisks, Limits: order.Limits, RequestedAt: order.RequestedAt,
		Offline: order.Offline, RestartContainers: order.RestartContainers,
		ForSleep: order.ForSleep, IsAutomatic: order.IsAutomatic,
	}
}
