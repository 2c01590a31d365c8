package order

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"

	"headroom/agent/api"
)

var setModeOrder = Order{
	Question: func(a Arguments) string { return "Set all hosts to mode " + a.What + "?" },
	About: "In mode advise the hosts only recommend migrations, in approve they wait for your approval, " +
		"and in auto they migrate automatically. The mode survives restarts.",
	Yes: "Set the mode", IsForCluster: true, IsRisky: true,
	Give: setModeOfAllHosts,
}

// setModeOfAllHosts connects to each host itself. Its error names the hosts that were missed.
func setModeOfAllHosts(ctx context.Context, c *api.Client, a Arguments) (string, error) {
	const maxParallel = 32
	if !c.IsRemote() {
		return "", fmt.Errorf("%w: setting the mode of all hosts requires an operator certificate", api.ErrInvalid)
	}
	members, err := c.Members(ctx)
	if err != nil {
		return "", err
	}
	missed := make([]error, len(members))
	var calls errgroup.Group
	calls.SetLimit(maxParallel)
	for i, member := range members {
		direct, _ := c.At(member.ID) // it is an operator's client
		calls.Go(func() error {
			if _, err := direct.SetMode(ctx, a.What); err != nil {
				missed[i] = fmt.Errorf("the mode of %s is not set: %w", member.Name, err)
			}
			return nil
		})
	}
	_ = calls.Wait() // each host has its own error
	return "All hosts are in mode " + a.What + ".", errors.Join(missed...)
}
