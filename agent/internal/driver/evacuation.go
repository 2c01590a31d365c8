package driver

import (
	"context"

	"headroom/planner/room"
)

// Evacuator is a Driver whose platform may have an HA manager with a maintenance mode.
type Evacuator interface {
	// DescribeEvacuation asks the platform what that mode would do with this host now; nil: it would move no guest.
	DescribeEvacuation(ctx context.Context) (*room.Evacuation, error)
}
