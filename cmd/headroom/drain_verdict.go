package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/internal/reboot"
	"headroom/internal/rolling"
)

// taskPollPause spares the platform and the storage, which the agent asks for each verdict.
const taskPollPause = 3 * time.Second

// findVerdict substitutes the check of the quorum for the verdict of an older agent.
func findVerdict(state *api.Drain) api.ShutdownVerdict {
	if state.Shutdown == nil {
		return state.Quorum.AsVerdict()
	}
	return *state.Shutdown
}

// noteBaseline limits --ignore-quorum and --ignore-storage to the obstacles that exist before the drain.
func (c *drainCmd) noteBaseline(ctx context.Context) error {
	if !c.wait || !c.overrides.IgnoresQuorum && !c.overrides.IgnoresStorage {
		return nil
	}

	state, err := c.useClient().CheckShutdown(ctx)
	c.overrides.Baseline.Add(findVerdict(&state))
	return err
}

// describeTasks names the tasks that keep the emptied host online; empty: there are none.
func (c *drainCmd) describeTasks(state *api.Drain) string {
	var tasks []string
	for _, o := range findVerdict(state).Obstacles {
		if o.ID.Kind() == reboot.Task && !c.overrides.Covers(o) {
			tasks = append(tasks, o.String())
		}
	}
	return strings.Join(tasks, "; ")
}

// pauseForTasks reports whether a task keeps the emptied host online. Then it names the task, and delays the next poll.
func (c *drainCmd) pauseForTasks(ctx context.Context, log *drainLog, state *api.Drain) bool {
	tasks := c.describeTasks(state)
	if tasks == "" {
		return false
	}

	log.writeOnce("waiting: " + tasks)
	select {
	case <-time.After(taskPollPause):
	case <-ctx.Done():
	}
	return true
}

// checkReboot fails if an obstacle forbids the reboot of the emptied host, and warns of all others.
func (c *drainCmd) checkReboot(state *api.Drain) error {
	if state.Shutdown == nil {
		writeNotes(c.errOut, []string{"Warning: the agent is too old to check the storage that its host may serve."})
	}

	var refusals []string
	var tolerated api.ShutdownVerdict
	for _, o := range findVerdict(state).Obstacles {
		switch {
		case c.overrides.Covers(o):
		case o.ForbidsShutdown():
			refusals = append(refusals, c.overrides.DescribeRefusal(o))
		default:
			tolerated.Obstacles = append(tolerated.Obstacles, o)
		}
	}

	writeNotes(c.errOut, tolerated.Explain())
	if len(refusals) > 0 {
		return fmt.Errorf("%w: %s is drained, but must not go offline: %s", api.ErrConflict, c.findTarget(), strings.Join(refusals, "; "))
	}
	return nil
}

// applyOverrides returns a dry run without the accepted obstacles, and with the flag that accepts each of the others.
func (c *drainCmd) applyOverrides(plan api.DrainPlan) api.DrainPlan {
	if plan.Shutdown == nil {
		return plan
	}

	var shown api.ShutdownVerdict
	for _, o := range plan.Shutdown.Obstacles {
		if !c.overrides.Covers(o) {
			o.Remedy += rolling.AdviseAcceptance(o)
			shown.Obstacles = append(shown.Obstacles, o)
		}
	}
	plan.Shutdown = &shown
	return plan
}
