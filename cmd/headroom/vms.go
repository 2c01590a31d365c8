package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/cmd/headroom/actions"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
	"headroom/cmd/headroom/doctor"
	"headroom/internal/names"
	"headroom/internal/units"
)

// vmsCmd lists the host's VMs.
type vmsCmd struct {
	*env
	all           bool
	hasContainers bool // in JSON
	sortKey       string
	search        string
}

func (c *vmsCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "vms [NAME]",
		Short: "List the VMs and containers of this host with their memory and CPU demand",
		Long: `List the VMs of this host with their memory and CPU demand, or those whose name contains
NAME or whose vmid is NAME. USED is the CPU time that a VM got. LOST is the share of the
last minute that it lost to contention, with the resource that cost most;
` + "`headroom history --sort lost`" + ` ranks all VMs of the cluster by it.

The table also has the running containers under a manager. Their MEMORY is their
limit, and NOTE has the peak with which they count in N+1 and drains.

With --verbose, RESIDENT is the memory that a VM occupies on the host. NEEDED is what it
counts for beside other guests, with the cause if that is its full size. WAIT is the time that
it had to wait for a CPU. P50 and P90 are quantiles of the forecast peak.
GUARD is what keeps the VM from running on two hosts when it moves: paused-copy means
that its copy waits until it has stopped here. A VM without a guard is never moved
automatically.`,
		Example: "  headroom vms --all --sort lost\n  headroom vms web --verbose",
		Args:    cli.RangeArgs(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c.search = strings.Join(args, "")
			if !slices.Contains(listVMSortKeys(), c.sortKey) {
				return fmt.Errorf("%w: --sort takes %s", cli.ErrUsage, names.Choices(listVMSortKeys()))
			}
			if c.all || c.isRoaming() {
				return c.listAll(cmd.Context())
			}
			vms, err := c.useClient().Guests(cmd.Context())
			if err != nil {
				return err
			}
			vms = c.selectVMs(vms)
			return c.printResult(vms, func(w *tabwriter.Writer) {
				cli.WriteTable(w, vmColumns.Select(c.verbose).Tabulate(vms, display.NoGaps))
				problems, _ := doctor.FindRuleProblems(cmd.Context(), c.useClient()) // the list is shown without them
				for _, r := range problems {
					cli.WriteRow(w, "Warning: "+r.VMName+": "+r.Warning())
				}
			})
		},
	}
	cmd.Flags().BoolVarP(&c.all, "all", "a", false, "list the VMs of all hosts (the default with an operator certificate and without --on)")
	cmd.Flags().BoolVar(&c.hasContainers, "containers", false, "include containers with --json too")
	cmd.Flags().StringVar(&c.sortKey, "sort", "host", "sort the list by `key`: "+names.Choices(listVMSortKeys()))
	return cmd
}

func (c *vmsCmd) listAll(ctx context.Context) error {
	cluster, err := c.useClient().Cluster(ctx, 0)
	if err != nil {
		return err
	}
	hosts := actions.ListVMs(ctx, c.useClient(), cluster)
	slices.SortStableFunc(hosts, func(a, b actions.HostVMs) int { return names.Compare(a.Host, b.Host) })
	for i := range hosts {
		hosts[i].VMs = c.selectVMs(hosts[i].VMs)
	}
	return c.printResult(hosts, func(w *tabwriter.Writer) { cli.WriteTable(w, c.tabulateHosts(hosts)) })
}

// hostVM is a VM in the list of all hosts.
type hostVM struct {
	api.VM
	host string
}

// tabulateHosts merges the VMs of several hosts.
func (c *vmsCmd) tabulateHosts(hosts []actions.HostVMs) display.Table {
	var vms []hostVM
	var gaps display.Gaps

	isRunning := map[string]bool{}

	for _, h := range hosts {
		for _, vm := range h.VMs {
			vms = append(vms, hostVM{vm, h.Host})
			isRunning[vm.ID] = isRunning[vm.ID] || vm.State == "running"
		}

		if h.IsAsleep {
			gaps = append(gaps, h.Host+" is asleep, and runs no VM.")
		} else if h.Problem != "" {
			gaps = append(gaps, "Not listed: "+h.Host+": "+h.Problem)
		}
	}

	isCopyOfMigratingVM := func(vm hostVM) bool { return vm.State == "paused" && isRunning[vm.ID] }
	vms = slices.DeleteFunc(vms, isCopyOfMigratingVM)

	if compare := vmColumns.FindOrder(c.sortKey); compare != nil {
		slices.SortStableFunc(vms, func(a, b hostVM) int { return compare(a.VM, b.VM) })
	}

	columns := display.Columns[hostVM]{{Head: "HOST", Cell: func(vm hostVM) string { return vm.host }}}
	columns = append(columns, display.Embed(func(vm hostVM) *api.VM { return &vm.VM }, vmColumns...)...)

	return columns.Select(c.verbose).Tabulate(vms, gaps)
}

// selectVMs filters and sorts the VMs of one host.
func (c *vmsCmd) selectVMs(vms []api.VM) []api.VM {
	vms = slices.DeleteFunc(vms, func(vm api.VM) bool {
		return vm.VMID != c.search && !strings.Contains(strings.ToLower(vm.Name), strings.ToLower(c.search))
	})
	if c.json && !c.hasContainers {
		vms = slices.DeleteFunc(vms, func(vm api.VM) bool { return vm.IsContainer })
	}
	slices.SortStableFunc(vms, vmColumns.FindOrder("name"))
	if compare := vmColumns.FindOrder(c.sortKey); compare != nil {
		slices.SortStableFunc(vms, compare)
	}
	return vms
}

// listVMSortKeys includes "host", since the VMs are listed host by host.
func listVMSortKeys() []string {
	return slices.Sorted(slices.Values(append(vmColumns.ListSortKeys(), "host")))
}

var vmColumns = display.Columns[api.VM]{
	{
		Head:    "NAME",
		Cell:    func(v api.VM) string { return display.LabelGuest(v.Name, v.VMID) },
		SortKey: "name",
		Compare: func(a, b api.VM) int { return names.Compare(a.Name, b.Name) },
	},
	{Head: "STATE", Cell: func(v api.VM) string { return v.State }},
	{Head: "VCPUS", Cell: func(v api.VM) string { return itoa(v.VCPUs) }},
	{
		Head:    "MEMORY(MiB)",
		Cell:    func(v api.VM) string { return display.MiB(v.MemoryMiB) },
		SortKey: "memory",
		Compare: func(a, b api.VM) int { return cmp.Compare(b.MemoryMiB, a.MemoryMiB) },
	},
	{Head: "RESIDENT(MiB)", Cell: func(v api.VM) string { return display.Optional(v.RSSMiB, "%.0f") }, IsDetail: true},
	{
		Head:     "NEEDED(MiB)",
		Cell:     func(v api.VM) string { return display.MemoryNeed(v.NeededMiB, v.FullSizeCause) },
		IsDetail: true,
	},
	{
		Head:    "USED(cores)",
		Cell:    func(v api.VM) string { return formatIfMeasured(v, v.UsedCores) },
		SortKey: "cpu",
		Compare: func(a, b api.VM) int { return cmp.Compare(b.UsedCores, a.UsedCores) },
	},
	{Head: "WAIT(cores)", Cell: func(v api.VM) string { return formatIfMeasured(v, v.WaitCores) }, IsDetail: true},
	{Head: "P50(cores)", Cell: func(v api.VM) string { return display.OptionalCores(v.PeakP50Cores) }, IsDetail: true},
	{Head: "P90(cores)", Cell: func(v api.VM) string { return display.OptionalCores(v.PeakP90Cores) }, IsDetail: true},
	{Head: "METHOD", Cell: func(v api.VM) string { return display.OrAbsent(v.Method) }, IsDetail: true},
	{Head: "MODE", Cell: func(v api.VM) string { return v.Mode }, IsDetail: true},
	{Head: "GUARD", Cell: describeGuard, IsDetail: true},
	{Head: "IOPS", Cell: func(v api.VM) string { return display.IfKnown(v.DiskIOPS, display.IOPS) }, IsDetail: true},
	{
		Head:    "LOST",
		Cell:    func(v api.VM) string { return display.Loss(v.Loss) },
		SortKey: "lost",
		Compare: display.LargestFirst(func(v api.VM) *float64 { return display.FindTotalLoss(v.Loss) }),
	},
	{Head: "NOTE", Cell: describeVMNotes},
}

func formatIfMeasured(v api.VM, cores float64) string {
	if !v.Measured {
		return display.Absent
	}

	return units.FormatCores(cores)
}

func describeGuard(v api.VM) string {
	if v.Guard == "paused" { // would read like the state of the VM
		return "paused-copy"
	}

	return display.OrAbsent(v.Guard)
}

// describeBusy also names what is no job, but makes every migration wait, such as an outage of the VM's storage.
func describeBusy(v *api.VM) string {
	for _, b := range v.Blockers {
		if v.Busy == "" && b.IsPassing && slices.Contains(b.Stops, "manual") {
			return "cannot be moved until this ends: " + b.Text
		}
	}
	return v.Busy
}

func describeVMNotes(v api.VM) string {
	note := describeBusy(&v)
	if !v.Measured {
		note = v.Why
	}
	if v.IsContainer {
		note = strings.TrimSuffix("container, peak "+units.FormatSize(v.PeakMemoryMiB)+"; "+note, "; ")
	}
	if !v.IsContainer && display.ExceedsVCPUs(v.PeakP90Cores, v.VCPUs) {
		note = display.JoinNotes(note, "peak includes QEMU's threads")
	}
	if v.IsAtIOLimit {
		note = display.JoinNotes(note, "at its I/O limit")
	}
	if v.Pin != "" {
		note = display.JoinNotes(note, "pinned: "+v.Pin)
	}
	if v.GuardWhy != "" {
		note = display.JoinNotes(note, "no guard: "+v.GuardWhy)
	}
	for _, h := range v.HotSpots { // `headroom forecast` shows the details
		kind, _, _ := strings.Cut(h, ":")
		note = display.JoinNotes(note, kind)
	}
	return display.OrAbsent(note)
}
