package main

import (
	"context"
	"errors"
	"fmt"
	"text/tabwriter"

	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
	"headroom/internal/names"
)

func (c *acceptCmd) acceptTerraform(ctx context.Context) error {
	request := api.TerraformAcceptRequest{Reason: c.request.Reason, Remove: c.removes}

	ask := func(client *api.Client, ctx context.Context) (api.TerraformAcceptances, error) {
		result, err := client.AcceptTerraform(ctx, request)
		if errors.Is(err, api.ErrNotFound) {
			err = fmt.Errorf("%w: its agent is too old to hold guests for Terraform: upgrade it, and repeat the command", api.ErrConflict)
		}
		return result, err
	}
	return showHosts(ctx, c.env, ask, c.writeTerraformAcceptances)
}

func (c *acceptCmd) writeTerraformAcceptances(w *tabwriter.Writer, result api.TerraformAcceptances) {
	var guests []string
	for _, acceptance := range result.Acceptances {
		guests = append(guests, acceptance.Guest)
	}
	summary := display.Count(len(guests), "guest") + " of Terraform: " + names.ListFew(guests) + "."

	switch {
	case len(guests) == 0 && c.removes:
		cli.WriteRow(w, "No guest of Terraform was accepted.")
	case len(guests) == 0:
		cli.WriteRow(w, "No guest is held for Terraform.")
	case c.removes:
		cli.WriteRow(w, "Removed the acceptance of "+summary)
	default:
		cli.WriteRow(w, "Accepted "+summary+" A guest that is created later needs its own consent.")
	}

	cli.WriteGaps(w, describeUnreachable(result.Silent))
	if len(guests) > 0 && !c.reachesAllHosts {
		cli.WriteRow(w, "Repeat this on each other host, or use an operator certificate.")
	}
}
