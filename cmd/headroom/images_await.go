package main

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"headroom/agent/api"
)

const (
	// deletionPatience is how long a command waits for the next of the deletions that it has requested.
	deletionPatience = time.Minute
	// refusalPatience replaces it once all have been refused. It covers the agent's first retries.
	refusalPatience = 6 * time.Second
)

func addDeleteSourceFlag(flags *pflag.FlagSet, isSet *bool) {
	flags.BoolVar(isSet, "delete-source", false, "delete the old disk images once their copies are confirmed")
}

func describeKeptImage(image api.Image) string {
	verb := " is kept: "
	if image.IsDeletionRequested {
		verb = " will be deleted when that is safe: "
	}
	return image.Path + verb + cmp.Or(image.KeptBecause, "it has not been checked yet")
}

// awaitDeletions waits for the deletions of --delete-source on a host, so that a reboot does not interrupt them. It
// returns a warning for each that remains. If vm is not empty, only the images of that VM count.
func awaitDeletions(ctx context.Context, client *api.Client, vm string) (warnings []string, err error) {
	var waiting []api.Image
	progressAt := time.Now()
	err = poll(ctx, func() (done bool, err error) {
		list, err := client.Images(ctx)
		list = slices.DeleteFunc(list, func(image api.Image) bool { return !image.IsDeletionRequested || vm != "" && image.VM != vm })
		if len(list) < len(waiting) {
			progressAt = time.Now()
		}
		waiting = list
		patience := deletionPatience
		if !slices.ContainsFunc(waiting, func(image api.Image) bool { return image.KeptBecause == "" }) {
			patience = refusalPatience
		}
		return len(waiting) == 0 || time.Since(progressAt) > patience, err
	})
	for _, image := range waiting {
		warnings = append(warnings, describeKeptImage(image))
	}
	return warnings, err
}

// reportDeletions is awaitDeletions for the command's host.
func (e *env) reportDeletions(ctx context.Context, vm string) {
	warnings, err := awaitDeletions(ctx, e.useClient(), vm)
	e.warnOfDeletions(e.findTarget().String(), warnings, err)
}

// reportAllDeletions is awaitDeletions for all hosts.
func (e *env) reportAllDeletions(ctx context.Context) error {
	answers, err := askEachHost(ctx, e, func(ctx context.Context, client *api.Client) ([]string, error) {
		return awaitDeletions(ctx, client, "")
	})
	for _, host := range answers {
		e.warnOfDeletions(host.Name, host.Value, host.Err)
	}
	return err
}

// warnOfDeletions does not fail the command: the VMs have migrated, and the agent keeps trying.
func (e *env) warnOfDeletions(host string, warnings []string, err error) {
	if err != nil {
		warnings = append(warnings, "the old images were not listed: "+err.Error())
	}
	for _, warning := range warnings {
		writeRow(e.errOut, "Warning: on "+host+", "+warning+".")
	}
}
