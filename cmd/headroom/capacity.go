package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
	"headroom/internal/verdict"
)

// capacityCmd says whether the cluster can lose a host.
type capacityCmd struct {
	*env
	check      bool
	idleWatts  uint
	scenario   api.Scenario
	hostMemory memoryFlag
	source     agentlessFlags
}

func (c *capacityCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "capacity",
		Short: "Check N+1, show when capacity runs out, and try changes",
		Long: `Check N+1 failover capacity: if any single host or zone failed, could its VMs start on the
other hosts and run there for the coming week? They fit if memory and placement rules allow
it, and no destination is overloaded for more than 1 % of the time. Demand is estimated from
last week's history, the forecasts and the reservations.

The check includes CPU models and disks. Hosts with a running or planned drain count as
unavailable. An unreachable host is listed, and fails --check until it has left the cluster
or is revoked. If the platform has a quorum, that must survive the failure of each host too.

The runway is the month in which the growth of up to a year breaks N+1 or fills a storage
pool. It looks four times as far ahead as the history is long, and at most a year. The
what-if flags can be combined, and change nothing in the cluster.

DRAIN shows whether a drain would empty the host now. If it differs from FIT, the reason
follows the table.

While N+1 holds, the second table shows how many more VMs of each size fit. VMs that
cannot fail over regardless of capacity, such as pinned ones, do not lower these counts.
headroom does not restart the VMs of a failed host. With -v, a table for each host says who
would restart each guest and where, or why nobody could.

N+1 is also tried at the peaks of the last five weeks. -v shows how well these foretold each week.

The third table shows the space in each storage pool, and when its growth will fill it.

With -v, it lists the hosts that could be powered off without losing N+1, even at the highest
peak of the stored history. A host powers itself off only if power.may_sleep is set there.` + agentlessHelp,
		Example: "  headroom capacity\n  headroom capacity --check --json\n  headroom capacity --without hv1 --add-hosts 2 --host-like hv3\n" +
			"  headroom capacity --add-vms 10 --vm-like web1 --growth 20",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := c.completeScenario(cmd.Flags(), args); err != nil {
				return err
			}
			if isAgentless(cmd) {
				return c.checkWithoutAgents(cmd)
			}
			endProgress := cli.ShowProgress(c.errOut, checkingCapacity)
			all, err := c.askCapacity(cmd.Context())
			endProgress()
			if err == nil {
				verdict.CompleteCapacity(&all)
				err = c.printResult(all, func(w *tabwriter.Writer) { writeCapacity(w, &all, float64(c.idleWatts), c.verbose) })
			}
			if err == nil && c.check && !passesCheck(&all) {
				return errChecksFailed
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&c.check, "check", false, "exit with 1 unless every VM, also a pinned one, can fail over; an older peak counts only after a quiet week")
	cli.AddIdleWatts(cmd.Flags(), &c.idleWatts)
	c.addScenarioFlags(cmd.Flags())
	cmd.Args = c.hostMemory.allowUnit(cli.ExactArgs(0))
	c.source.addFlags(cmd)
	return cmd
}

// chooseSpareHosts leaves them out unless they may be printed.
func (e *env) chooseSpareHosts(isListed bool) api.SpareHostScope {
	if isListed || e.verbose || e.json {
		return api.SpareHostsAlways
	}

	return api.SpareHostsIfAdvised
}

func (c *capacityCmd) askCapacity(ctx context.Context) (api.Capacity, error) {
	query := api.CapacityQuery{Scenario: c.scenario, SpareHosts: c.chooseSpareHosts(c.idleWatts > 0)}

	if c.check { // it renews the survey from which the query is answered
		fresh, err := c.useClient().CheckFailover(ctx)
		if err != nil || query.Scenario.IsZero() && query.SpareHosts == api.SpareHostsIfAdvised {
			return fresh, err
		}
	}

	return c.useClient().Capacity(ctx, query)
}

func passesCheck(c *api.Capacity) bool { return c.Fits && c.Verdict.IsOK() }

func (c *capacityCmd) checkWithoutAgents(cmd *cobra.Command) error {
	r, err := c.source.assessCluster(cmd, api.AssessRequest{Scenario: c.scenario})
	if err != nil {
		return err
	}
	answer := struct {
		api.Capacity
		Agentless api.AssessFindings `json:"agentless"`
	}{r.Capacity, r.Findings}
	err = c.printResult(answer, func(w *tabwriter.Writer) {
		writeOverview(w, &r.Capacity, display.NewAgentlessOverview(r))
		writeCapacityDetails(w, &r.Capacity, r.Findings.FullStorages, float64(c.idleWatts), c.verbose)
		if c.verbose {
			writeSection(w, "Assumptions and limits", display.ListAgentlessLimits(&r.Findings))
		}
	})
	if err == nil && c.check && !passesCheck(&r.Capacity) {
		return errChecksFailed
	}
	return err
}

// completeScenario checks the what-if flags. It refuses empty values that would be taken for a default.
func (c *capacityCmd) completeScenario(flags *pflag.FlagSet, args []string) error {
	if len(args) > 0 {
		if _, err := c.hostMemory.takeUnit(args); err != nil {
			return err
		}
	}
	for _, name := range []string{"without", "add-hosts", "host-like", "host-cores", "host-memory", "add-vms", "vm-like"} {
		if flag := flags.Lookup(name); flag.Changed && flag.Value.String() == flag.DefValue {
			return fmt.Errorf("%w: --%s is empty or 0: give a value, or leave it out", cli.ErrUsage, name)
		}
	}
	if c.scenario.AddVMs > 0 && c.scenario.VMLike == "" {
		return fmt.Errorf("%w: --add-vms needs --vm-like with the name of a running VM", cli.ErrUsage)
	}
	if err := c.scenario.Normalize(); err != nil {
		return fmt.Errorf("%w: %s", cli.ErrUsage, strings.TrimPrefix(err.Error(), api.ErrInvalid.Error()+": "))
	}
	return nil
}

func (c *capacityCmd) addScenarioFlags(flags *pflag.FlagSet) {
	s := &c.scenario
	c.hostMemory = memoryFlag{mib: &s.HostMemoryMiB, flags: flags}
	flags.StringSliceVar(&s.Without, "without", nil, "what if these `hosts` were removed")
	flags.IntVar(&s.AddHosts, "add-hosts", 0, "what if this `number` of empty hosts were added")
	flags.StringVar(&s.HostLike, "host-like", "", "the `host` that they are like (default: the one with most memory)")
	flags.Float64Var(&s.HostCores, "host-cores", 0, "their `cores` for VMs")
	flags.Var(&c.hostMemory, "host-memory", "their memory for VMs, such as 512G")
	flags.IntVar(&s.AddVMs, "add-vms", 0, "what if this `number` of VMs were added")
	flags.StringVar(&s.VMLike, "vm-like", "", "the running `VM` whose size and demand they have")
	flags.Func("growth", "what if CPU demand and allocated memory grew by this `percentage`", func(text string) (err error) {
		s.GrowthPercent, err = strconv.ParseFloat(strings.TrimRight(text, " %"), 64)
		if err != nil {
			return errors.New("give a percentage, such as 20")
		}
		return nil
	})
}

const checkingCapacity = "Checking N+1, the runway and spare hosts"

// shownReasons is how many VMs of one host or zone are explained if the list is long.
const shownReasons = 2

func writeCapacity(w io.Writer, c *api.Capacity, idleWatts float64, verbose bool) {
	writeOverview(w, c, display.NewOverview(c))
	writeCapacityDetails(w, c, nil, idleWatts, verbose)
}

func writeOverview(w io.Writer, c *api.Capacity, o display.Overview) {
	if c.Scenario != nil {
		cli.WriteRow(w, "What if: "+c.Scenario.String()+".")
	}
	cli.WriteRow(w, strings.Join(o.ListLines(), "\n"))
}

func writeCapacityDetails(w io.Writer, c *api.Capacity, withoutGuests []api.FullStorage, idleWatts float64, verbose bool) {
	if c.LacksPlaces() { // the tables would leave them out
		cli.WriteRow(w)
		for i, vm := range c.Unplaced {
			if verbose || i == 0 {
				cli.WriteRow(w, vm.Name+" fits on no host: "+vm.Reason+".")
			}
		}
		return
	}

	writeFailures(w, c.Failures)
	writeLosses(w, c, verbose)
	for i := 0; verbose && i < len(c.Hosts); i++ {
		writeTables(w, display.TabulateFates(c.Hosts[i]))
	}
	if commands := display.ListUnquotedCommands(c); len(commands) > 0 {
		cli.WriteRow(w, "\n"+strings.Join(commands, "\n"))
	}
	writeMoreVMs(w, c)
	writeStorage(w, verdict.ListStorageRows(c.Storage, withoutGuests))
	writeSection(w, "Notes", c.Explain())

	if verbose || idleWatts > 0 || c.Surplus != nil && c.Surplus.HasTimedOut {
		writeSection(w, "Spare hosts", c.ExplainSurplus(idleWatts))
	}
	if verbose && c.Runway != nil {
		writeSection(w, "Runway", c.Runway.ExplainBasis())
		writeSection(w, "Records", c.ExplainRecords())
		writeTables(w, display.TabulateRecord(c.PastWeeks))
	}
}

func tabulateLosses(c *api.Capacity, losses []api.Loss) display.Table {
	describeDrain := func(l api.Loss) string {
		if l.Drain == nil {
			return display.Absent
		}

		return yesNo(l.Drain.Empties)
	}
	columns := display.Columns[api.Loss]{
		{Head: "WITHOUT", Cell: func(l api.Loss) string { return l.Name }},
		{Head: "VMS", Cell: func(l api.Loss) string { return display.GuestCell(l.VMs, l.Containers) }},
		{Head: "FIT", Cell: func(l api.Loss) string { return display.JudgeFailure(c, &l).Word }},
		{Head: "DRAIN", Cell: describeDrain},
		{Head: "LIMITING RESOURCE", Cell: func(l api.Loss) string { return display.OrAbsent(l.DescribeScarcest()) }},
		{Head: "MEMORY USED", Cell: func(l api.Loss) string { return display.UsedShare(l.Hardware) }},
		{Head: "NEEDED", Cell: func(l api.Loss) string { return display.DescribeMemory(l.Memory).Needed }},
		{Head: "ALLOCATED", Cell: func(l api.Loss) string { return display.DescribeMemory(l.Memory).Allocated }},
	}

	return columns.Tabulate(losses, display.GapsInVerdict)
}

func writeLosses(w io.Writer, c *api.Capacity, verbose bool) {
	losses := slices.Clone(c.Hosts)
	for _, zone := range c.Zones {
		zone.Name = "zone " + zone.Name
		losses = append(losses, zone)
	}

	writeTables(w, tabulateLosses(c, losses))

	var homeless []string
	for _, l := range losses {
		if l.FitsAtMeasuredUse && !verbose {
			l.Drain, l.Homeless = nil, slices.DeleteFunc(slices.Clone(l.Homeless), func(vm api.HomelessVM) bool { return !vm.IsBound })
		}
		reasons := l.Explain(l.Name)
		if !verbose && len(reasons) > shownReasons+1 {
			reasons = append(reasons[:shownReasons], fmt.Sprintf("--verbose shows %d more lines about %s.", len(reasons)-shownReasons, l.Name))
		}
		homeless = append(homeless, reasons...)
	}
	if len(homeless) > 0 {
		cli.WriteRow(w, "\n"+strings.Join(homeless, "\n"))
	}
}

var moreVMsColumns = display.Columns[api.MoreVMs]{
	{Head: "CLASS", Cell: func(m api.MoreVMs) string { return m.Class }},
	{Head: "VCPUS", Cell: func(m api.MoreVMs) string { return fmt.Sprintf("%g", m.VCPU) }},
	{Head: "MEMORY(MiB)", Cell: func(m api.MoreVMs) string { return display.MiB(m.MemoryMiB) }},
	{Head: "MORE VMS WITH N+1", Cell: func(m api.MoreVMs) string { return itoa(m.WithoutHost) }},
	{
		Head:       "WITH ZONE FAILOVER",
		Cell:       func(m api.MoreVMs) string { return display.IfKnown(m.WithoutZone, itoa) },
		IsOptional: true,
	},
}

func writeMoreVMs(w io.Writer, c *api.Capacity) {
	if len(c.ListMore()) > 0 {
		cli.WriteRow(w)
		cli.WriteTable(w, moreVMsColumns.Tabulate(c.ListMore(), display.GapsInVerdict))
	}
}
