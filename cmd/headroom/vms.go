package main

import (
	"context"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/cmd/headroom/internal/allhosts"
	"headroom/cmd/headroom/internal/cli"
	"headroom/cmd/headroom/internal/doctor"
	"headroom/cmd/headroom/internal/text/display"
)

// vmsCmd lists the host's VMs.
type vmsCmd struct {
	*env
	all bool
}

func (c *vmsCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "vms",
		Short: "List the VMs of this host with their memory and CPU demand",
		Long: `List the VMs of this host with their memory and CPU demand. RESIDENT is the memory
that a VM occupies on the host. USED is the CPU time that it got,
WAIT the time that it was ready to run and had to wait for a CPU, both in cores. P50
and P90 are quantiles of the forecast peak. LOST is the share of the last minute that it
lost to contention, with the resource that cost most; ` + "`headroom history --sort lost`" + `
ranks all VMs of the cluster by it.

GUARD is what keeps the VM from running on two hosts when it moves: paused-copy means
that its copy waits until it has stopped here. A VM without a guard is never moved
automatically.`,
		Args: cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if c.all || c.isRoaming() {
				return c.listAll(cmd.Context())
			}
			vms, err := c.useClient().VMs(cmd.Context())
			if err != nil {
				return err
			}
			return c.printResult(vms, func(w *tabwriter.Writer) {
				vmsTable(w, vms)
				problems, _ := doctor.FindRuleProblems(cmd.Context(), c.useClient()) // an older agent cannot tell
				for _, r := range problems {
					cli.WriteRow(w, "Warning: "+r.VMName+": "+r.Warning())
				}
			})
		},
	}
	cmd.Flags().BoolVarP(&c.all, "all", "a", false, "list the VMs of all hosts (the default with an operator certificate and without --on)")
	return cmd
}

func (c *vmsCmd) listAll(ctx context.Context) error {
	cluster, err := c.useClient().Cluster(ctx, 0)
	if err != nil {
		return err
	}
	hosts := allhosts.ListVMs(ctx, c.useClient(), cluster)
	running := map[string]bool{}
	for _, h := range hosts {
		for _, vm := range h.VMs {
			running[vm.ID] = running[vm.ID] || vm.State == "running"
		}
	}
	return c.printResult(hosts, func(w *tabwriter.Writer) {
		cli.WriteRow(w, append([]string{"HOST"}, vmColumns...)...)
		for _, h := range hosts {
			for i := range h.VMs {
				if vm := &h.VMs[i]; vm.State != "paused" || !running[vm.ID] { // else it is the copy of one that migrates
					cli.WriteRow(w, append([]string{h.Host}, vmCells(vm)...)...)
				}
			}
		}
		for _, h := range hosts {
			if h.IsAsleep {
				cli.WriteRow(w, h.Host+" is asleep, and runs no VM.")
			} else if h.Problem != "" {
				cli.WriteRow(w, "Not listed: "+h.Host+": "+h.Problem)
			}
		}
	})
}

var vmColumns = []string{"NAME", "STATE", "VCPUS", "MEMORY(MiB)", "RESIDENT(MiB)", "USED(cores)", "WAIT(cores)", "P50(cores)", "P90(cores)",
	"METHOD", "MODE", "GUARD", "IOPS", "LOST", "NOTE"}

func vmsTable(w *tabwriter.Writer, vms []api.VM) {
	cli.WriteRow(w, vmColumns...)
	for i := range vms {
		cli.WriteRow(w, vmCells(&vms[i])...)
	}
}

func vmCells(v *api.VM) []string {
	used, wait, note := display.Cores(v.UsedCores), display.Cores(v.WaitCores), v.Busy
	if !v.Measured {
		used, wait, note = display.Absent, display.Absent, v.Why
	}
	if v.IsAtIOLimit {
		note = joinNotes(note, "at its I/O limit")
	}
	if v.Pin != "" {
		note = joinNotes(note, "pinned: "+v.Pin)
	}
	if v.GuardWhy != "" {
		note = joinNotes(note, "no guard: "+v.GuardWhy)
	}
	for _, h := range v.HotSpots { // `headroom forecast` shows the details
		kind, _, _ := strings.Cut(h, ":")
		note = joinNotes(note, kind)
	}
	guard := v.Guard
	if guard == "paused" { // would read like the state of the VM
		guard = "paused-copy"
	}
	return []string{cellEscapes.Replace(v.Name), v.State, itoa(v.VCPUs), display.MiB(v.MemoryMiB),
		display.Optional(v.RSSMiB, "%.0f"), used, wait,
		display.OptionalCores(v.PeakP50Cores), display.OptionalCores(v.PeakP90Cores), display.OrAbsent(v.Method), v.Mode, display.OrAbsent(guard),
		display.IfKnown(v.DiskIOPS, display.IOPS), display.Loss(v.Loss), display.OrAbsent(note)}
}
