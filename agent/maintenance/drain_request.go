package maintenance

import (
	"fmt"
	"time"

	"headroom/agent/api"
	"headroom/agent/state"
	"headroom/planner"
)

var errAbsence = fmt.Errorf("%w: give a maintenance duration of at most a week", api.ErrInvalid)

// NewDrainRequest checks the request for a drain, and returns it as it is kept.
func NewDrainRequest(r api.DrainRequest, now time.Time) (state.Drain, error) {
	limits, err := planner.NewCopyLimits(r.AllowThrottling, r.MaxDowntimeMS)
	if err != nil {
		return state.Drain{}, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	request := state.Drain{
		At: now, OrderedAt: now, RequestedAt: now.UTC(), Reason: r.Reason, Force: r.Force, Limits: limits,
		Permissions: r.Permissions, DeleteSource: r.DeleteSource, NoReturn: r.NoReturn,
	}
	if !(r.ForS >= 0 && r.ForS <= week.Seconds()) {
		return request, errAbsence
	}
	request.Lasts = time.Duration(r.ForS * float64(time.Second))
	if r.EmptyBy == nil {
		return request, nil
	}
	if request.At = *r.EmptyBy; !request.At.After(now) || request.At.After(now.AddDate(1, 0, 1)) {
		return request, fmt.Errorf("%w: give a time within the next year by which the host is to be empty", api.ErrInvalid)
	}
	return request, nil
}

// DescribeDrainRequest is the inverse of NewDrainRequest, for a drain that has begun.
func DescribeDrainRequest(d state.Drain) api.DrainRequest {
	return api.DrainRequest{
		Reason:          d.Reason,
		Permissions:     d.Permissions,
		DeleteSource:    d.DeleteSource,
		AllowThrottling: d.Limits.AllowThrottling,
		MaxDowntimeMS:   float64(d.Limits.MaxDowntime) / float64(time.Millisecond),
		Force:           d.Force,
		NoReturn:        d.NoReturn,
		ForS:            d.Lasts.Seconds(),
	}
}

// newPlannerOptions returns the options of a drain as the planner needs them.
func newPlannerOptions(request state.Drain) planner.DrainOrder {
	return planner.DrainOrder{
		Forced: request.Force, Permissions: request.Permissions, Limits: request.Limits, RequestedAt: request.RequestedAt,
		ForSleep: request.ForSleep, IsAutomatic: request.IsAutomatic,
		Lasts: findAbsence(request),
	}
}

// findAbsence returns how long the VMs of a drain are expected to be away from now on. Those of a sleeping host do not return.
func findAbsence(request state.Drain) time.Duration {
	left := time.Until(request.EndsAt())
	switch {
	case request.ForSleep:
		return week
	case left > 0:
		return left
	}
	return planner.DefaultAbsence
}
