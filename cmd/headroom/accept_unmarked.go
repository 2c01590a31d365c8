package main

import (
	"context"
	"errors"
	"fmt"
	"text/tabwriter"

	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
)

// acceptUnmarked gives or removes the statement that a new cluster of libvirt or Incus needs.
func (c *acceptCmd) acceptUnmarked(ctx context.Context) error {
	request := api.UnmarkedRequest{Reason: c.request.Reason, Remove: c.removes}

	ask := func(client *api.Client, ctx context.Context) (api.UnmarkedGuests, error) {
		result, err := client.AcceptUnmarked(ctx, request)
		if errors.Is(err, api.ErrNotFound) {
			err = fmt.Errorf(
				"%w: its agent is too old for the statement, and migrates unmarked guests: %s",
				api.ErrConflict,
				api.UpgradeRemedy,
			)
		}

		return result, err
	}

	return showHosts(ctx, c.env, ask, c.writeUnmarkedGuests)
}

func (c *acceptCmd) writeUnmarkedGuests(w *tabwriter.Writer, result api.UnmarkedGuests) {
	if result.MayMigrate {
		cli.WriteRow(w, "Guests without a sign of Terraform may migrate.")
	} else {
		cli.WriteRow(w, "No guest migrates until you run `headroom accept --unmarked`.")
	}

	if !c.reachesAllHosts {
		cli.WriteRow(w, "Repeat this on each other host, or use an operator certificate.")
	}
}
