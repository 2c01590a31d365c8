package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"headroom/agent/names"
)

// exactArgs is cobra.ExactArgs with an error that wraps errUsage.
func exactArgs(n int) cobra.PositionalArgs { return rangeArgs(n, n) }

// rangeArgs is cobra.RangeArgs with an error that wraps errUsage.
func rangeArgs(low, high int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) < low || len(args) > high {
			return fmt.Errorf("%w: %s (see %s --help)", errUsage, cmd.UseLine(), cmd.CommandPath())
		}
		return nil
	}
}

// refuseUnknownCommands makes a mistyped subcommand an error. cobra would print the help and succeed.
func refuseUnknownCommands(parent *cobra.Command) {
	var known []string
	for _, cmd := range parent.Commands() {
		if refuseUnknownCommands(cmd); !cmd.Hidden {
			known = append(known, cmd.Name())
		}
	}
	if len(known) == 0 || parent.Runnable() || !parent.HasParent() {
		return
	}
	parent.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	parent.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return nil
		}
		return fmt.Errorf("%w: %s has no command %q%s", errUsage, cmd.CommandPath(), args[0], names.Advise(args[0], known))
	}
}
