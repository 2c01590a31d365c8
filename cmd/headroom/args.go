package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"headroom/agent/names"
	"headroom/cmd/headroom/internal/cli"
)

// refuseUnknownCommands makes a mistyped subcommand an error. cobra would print the help and succeed.
func refuseUnknownCommands(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		refuseUnknownCommands(cmd)
	}
	if len(listCommandNames(parent)) == 0 || parent.Runnable() || !parent.HasParent() {
		return
	}
	parent.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	parent.Args = refuseOtherCommand
}

// refuseOtherCommand is cli.ExactArgs(0) for a command that has commands of its own.
func refuseOtherCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %s has no command %q%s", cli.ErrUsage, cmd.CommandPath(), args[0], names.Advise(args[0], listCommandNames(cmd)))
}

func listCommandNames(parent *cobra.Command) (known []string) {
	for _, cmd := range parent.Commands() {
		if !cmd.Hidden {
			known = append(known, cmd.Name())
		}
	}
	return known
}
