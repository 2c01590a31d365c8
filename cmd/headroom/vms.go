package main

import (
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"headroom/agent/api"
)

// vmsCmd lists the host's VMs.
type vmsCmd struct{ *env }

func (c *vmsCmd) newCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "vms",
		Short: "List the VMs of this host with their CPU demand",
		Long: `List the VMs of this host with their CPU demand. USED is the CPU time that a VM got,
WAIT the time that it was ready to run and had to wait for a CPU, both in cores. P50
and P90 are quantiles of the forecast peak.

GUARD is what keeps the VM from running on two hosts when it moves. A VM without a
guard is never moved automatically.`,
		Args: exactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			vms, err := c.useClient().VMs(cmd.Context())
			if err != nil {
				return err
			}
			return c.printResult(vms, func(w *tabwriter.Writer) {
				vmsTable(w, vms)
				problems, _ := c.findRuleProblems(cmd.Context()) // an older agent cannot tell
				for _, r := range problems {
					writeRow(w, "Warning: "+r.VMName+": "+r.Warning())
				}
			})
		},
	}
}

func vmsTable(w *tabwriter.Writer, vms []api.VM) {
	writeRow(w, "NAME", "STATE", "VCPUS", "MEMORY(MiB)", "USED(cores)", "WAIT(cores)", "P50(cores)", "P90(cores)", "METHOD", "MODE", "GUARD", "NOTE")
	for _, v := range vms {
		used, wait, note := formatCores(v.UsedCores), formatCores(v.WaitCores), v.Busy
		if !v.Measured {
			used, wait, note = absent, absent, v.Why
		}
		if v.GuardWhy != "" {
			note = joinNotes(note, "no guard: "+v.GuardWhy)
		}
		for _, h := range v.HotSpots { // `headroom forecast` shows the details
			kind, _, _ := strings.Cut(h, ":")
			note = joinNotes(note, kind)
		}
		writeRow(w, v.Name, v.State, itoa(v.VCPUs), formatMiB(v.MemoryMiB), used, wait,
			formatOptional(v.PeakP50Cores, "%.2f"), formatOptional(v.PeakP90Cores, "%.2f"), orDash(v.Method), v.Mode, orDash(v.Guard), orDash(note))
	}
}
