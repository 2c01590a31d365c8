package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/install"
)

// checkUsage refuses malformed hosts, and flags that would have no effect.
func (c *installCmd) checkUsage(cmd *cobra.Command, targets []string) error {
	for _, target := range targets {
		if err := install.CheckTarget(target); err != nil {
			return fmt.Errorf("%w: %w", cli.ErrUsage, err)
		}
	}

	if c.purges && !c.removes {
		return fmt.Errorf("%w: --purge needs --remove", cli.ErrUsage)
	}
	for _, flag := range []string{"package", "dir", "cluster", "network", "settings", "notify-url-file", "operator", "accept-unmarked"} {
		if c.removes && cmd.Flags().Changed(flag) {
			return fmt.Errorf("%w: --%s has no effect with --remove: leave it out", cli.ErrUsage, flag)
		}
	}
	return nil
}

func (c *installCmd) removeFromHosts(ctx context.Context, targets []string) error {
	hosts, errInspect := c.inspectHosts(ctx, targets, nil)
	if ctx.Err() != nil {
		return ctx.Err()
	}

	removal, err := install.PlanRemoval(ctx, hosts, c.purges)
	if err := errors.Join(errInspect, err); err != nil {
		return fmt.Errorf("nothing was changed:\n%w", err)
	}
	if err := removal.Describe(c.textOutput()); err != nil {
		return err
	}

	if !c.dryRun && removal.HasChanges() {
		if err := c.applyRemoval(ctx, removal); err != nil {
			return err
		}
	}
	if c.json {
		return cli.WriteJSON(c.out, removal)
	}
	return nil
}

func (c *installCmd) applyRemoval(ctx context.Context, removal install.Removal) error {
	if !c.yes {
		if err := c.prompt.Confirm(ctx); err != nil {
			return err
		}
	}

	cli.WriteRow(c.textOutput())
	if err := removal.Apply(ctx, c.textOutput()); err != nil {
		return fmt.Errorf("the removal is incomplete; fix the cause, and repeat the command:\n%w", err)
	}
	return nil
}
