package maintenance

import (
	"context"
	"time"

	"headroom/agent/api"
	"headroom/agent/drbd"
	"headroom/internal/finding"
	"headroom/internal/names"
)

const (
	drbdTimeout = 5 * time.Second
	awaitResync = "wait until `drbdadm status` shows every disk UpToDate"
)

// judgeDRBD returns the resources that are in sync on this host, and the obstacles of their present state.
// Whether anything needs this host's DRBD is for the operator to say, as with other servers.
func (j *ShutdownJudge) judgeDRBD(ctx context.Context) (inSync []string, obstacles []api.ShutdownObstacle) {
	ctx, cancel := context.WithTimeout(ctx, drbdTimeout)
	defer cancel()

	resources, err := j.opts.ReadDRBD(ctx)
	if err != nil {
		return nil, []api.ShutdownObstacle{describeUnreadDRBD(err)}
	}

	for _, resource := range resources {
		if resource.IsInSync() {
			inSync = append(inSync, resource.Name)
		}

		if len(resource.ListFaults()) > 0 {
			obstacles = append(obstacles, describeDRBDFaults(resource))
		}
	}

	return inSync, obstacles
}

func describeUnreadDRBD(err error) api.ShutdownObstacle {
	text := "the state of its DRBD is unknown (" + cleanText(err.Error()) + ")"
	remedy := "install drbd-utils, whose `drbdsetup events2 --now all` must work for the user headroom"

	obstacle := newStorageObstacle(finding.ID(finding.DRBDUnanswered), api.ShutdownUnknown, text, remedy)
	obstacle.AcceptIf = "you check the resynchronisation yourself"

	return obstacle
}

func describeDRBDFaults(resource drbd.Resource) api.ShutdownObstacle {
	subject := "DRBD resource " + cleanText(resource.Name)
	faults := " (" + cleanText(names.ListFew(resource.ListFaults())) + ")"

	if resource.HasLastCopy() {
		id := finding.NewID(finding.DRBDOutage, resource.Name)
		text := "it has the only up-to-date copy of " + subject + faults

		obstacle := newStorageObstacle(id, api.ShutdownHarmful, text, awaitResync)
		obstacle.AcceptIf = ifUnneeded

		return obstacle
	}

	id := finding.NewID(finding.DRBDResync, resource.Name)

	obstacle := newStorageObstacle(id, api.ShutdownDegraded, subject+" is degraded"+faults, awaitResync)
	obstacle.AcceptIf = "it is to stay so"

	return obstacle
}
