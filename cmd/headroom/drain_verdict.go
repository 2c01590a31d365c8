package main

import (
	"fmt"
	"strings"

	"headroom/agent/api"
	"headroom/internal/rolling"
)

// checkReboot fails if a reboot of the emptied host is known to harm guests, and warns of all other obstacles.
func (c *drainCmd) checkReboot(state *api.Drain) error {
	refusals, warnings := splitVerdict(state, rolling.ListIgnored(c.ignoreQuorum, c.ignoreStorage))
	writeNotes(c.errOut, warnings)
	if len(refusals) > 0 {
		return fmt.Errorf("%w: %s is drained, but must not go offline: %s", api.ErrConflict, c.findTarget(), strings.Join(refusals, "; "))
	}
	return nil
}

func splitVerdict(state *api.Drain, ignored []api.ShutdownCause) (refusals, warnings []string) {
	verdict := state.Quorum.AsVerdict()
	if state.Shutdown != nil {
		verdict = *state.Shutdown
	} else {
		warnings = append(warnings, "Warning: the agent is too old to check the storage that its host may serve.")
	}
	var tolerated api.ShutdownVerdict
	for _, o := range verdict.Without(ignored...).Obstacles {
		if o.Risk == api.ShutdownHarmful {
			refusals = append(refusals, rolling.DescribeRefusal(o))
		} else {
			tolerated.Obstacles = append(tolerated.Obstacles, o)
		}
	}
	return refusals, append(warnings, tolerated.Explain()...)
}
