package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"
)

// shortenFirstHelp limits the program's help to the common commands, unless --all is given. The other commands are not
// hidden, since that would also remove them from completions, suggestions and manual pages.
func shortenFirstHelp(root *cobra.Command) {
	root.InitDefaultHelpCmd()
	help, _, _ := root.Find([]string{"help"}) // it has just been added
	listsAll := help.Flags().Bool("all", false, "list all commands")

	printFullHelp := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		if cmd != root || *listsAll {
			printFullHelp(cmd, args)
			return
		}
		printFirstHelp(cmd.OutOrStdout(), root)
	})
}

func printFirstHelp(w io.Writer, root *cobra.Command) {
	fmt.Fprintf(w, "%s\n\nUsage:\n  headroom COMMAND [flags]\n\nCommon commands:\n", rootSummary)
	for _, cmd := range root.Commands() {
		if cmd.GroupID == "daily" || cmd.Name() == "vms" || cmd.Name() == "mode" || cmd.Name() == "install" {
			fmt.Fprintf(w, "  %-10s %s\n", cmd.Name(), cmd.Short)
		}
	}

	fmt.Fprint(w, `
"headroom help --all" lists all commands, the global flags and the exit codes.
"headroom COMMAND --help" describes one command.
`)
}
