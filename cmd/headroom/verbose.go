package main

import (
	"github.com/spf13/cobra"
)

// verboseDetails has what --verbose adds to each command that takes it.
var verboseDetails = map[string]string{
	"status":     "the agent's own counters",
	"explain":    "the planner's figures for each VM and destination",
	"plan":       "gains, costs, and each host's own planning round",
	"capacity":   "every VM that would not fit, spare hosts, and the basis of the runway",
	"report":     "further details, spare hosts, and the assumptions",
	"forecast":   "the quantiles of each step, and the methods",
	"vms":        "resident memory, CPU wait, forecasts, mode, guard and IOPS",
	"migrations": "role, attempt, lead time, cause and the platform's last message",
	"audit":      "the program, and all arguments as JSON",
}

func addVerboseFlags(root *cobra.Command, e *env) {
	for _, cmd := range root.Commands() {
		if details, ok := verboseDetails[cmd.Name()]; ok {
			cmd.Flags().BoolVarP(&e.verbose, "verbose", "v", false, "also show "+details)
		}
	}
}
