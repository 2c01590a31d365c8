package recorded

import (
	"encoding/csv"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
	"headroom/internal/units"
	"headroom/planner/simulate"
)

// simulateCmd simulates policies on recorded demand.
type simulateCmd struct {
	*env
	trace, policy, hosts string
	chart                string
	seed                 uint64
	csv, published       bool
	faults               simulate.Faults

	// Of a site's own demand:
	source      demandSource
	cluster     bool
	vcpus       uint16
	vmMemoryMiB float64
	idleWatts   uint
}

const simulateLong = `Replay your VMs' CPU demand on simulated hosts. The result compares CPU contention and
load balance without migrations, with headroom and with the best baseline policy,
including the cost of migrations. It also shows how many hosts you need, and which could
be powered off while keeping N+1 capacity, by the rules of "headroom capacity".
The demand comes from FILE, --prometheus or --cluster. Only --cluster needs a running
agent. The same input always gives the same result.

` + tableHelp + `

` + filesHelp + `

Columns such as host, vcpus and memory (GiB) are used if present. The result lists all
assumptions. --hosts sets the number of hosts, their cores, memory and migration
bandwidth, as in 6x32c,256G or 4x32c,256G,10Gbit+2x64c,1T. It also accepts a JSON file:

  [{"name":"hv","count":6,"cores":32,"mhz":2600,"memory_mib":262144}]

With --policy or --trace, the command prints one row per policy instead. The policy
headroom uses the real forecaster and planner, and oracle knows the future demand.
Policies with -mmt- or -mc- in their names come from CloudSim. The baselines model
other load balancers:

  reactive-N   migrates VMs off a host above N % CPU load (default 85)
  balance-N    balances CPU load as long as a migration closes a gap of N %
  imbalance-N  balances CPU and memory above an imbalance of N %, one VM at a time
  score-N      migrates a VM from the most to the least loaded host if they differ by N %
  sandpiper    migrates VMs off a host that stays above 75 %
  n-sigma      keeps a host's mean demand plus three standard deviations below capacity

The guide "Your own data" lists the products that they represent.

--trace is a directory of PlanetLab traces (one integer per line) or Bitbrains traces
(.csv files). Without --hosts, the hosts are sized so that the 99th percentile of total
demand is 65 % of their capacity, as in the planner benchmark.

Compare policies by LOST, the sum of CONTENTION and MIGRATION-LOSS (migration overhead).
GAP is the mean difference between the most and least loaded host. UNHELPFUL counts
migrations that avoided no contention in the following day, including those made for
load balancing. PING-PONGS counts returns to the previous host within two hours.
SLATAH, PDM and SLAV are CloudSim's metrics for SLA violations.

Policies:
  `

func (c *simulateCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "simulate [FILE...]",
		Short: "Simulate load balancing on recorded VM demand",
		Long:  simulateLong + strings.Join(simulate.Policies(), "\n  "),
		Example: `  headroom simulate grafana.csv --hosts 6x32c,256G
  headroom simulate --cluster --since 30d --chart month.svg
  headroom simulate --trace planetlab/20110303 --policy headroom,reactive --chart compare.svg`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := c.checkFlags(args); err != nil {
				return err
			}
			return cli.RunUntilInterrupted(cmd.Context(), func() error {
				if c.trace != "" {
					return c.runTrace()
				}
				return c.runSite(cmd.Context(), args, cmd.Flags().Changed("policy"))
			})
		},
	}
	f := cmd.Flags()
	c.source.addFlags(f)
	f.BoolVar(&c.cluster, "cluster", false, "replay the cluster's recorded history on its own hosts")
	f.Uint16Var(&c.vcpus, "vcpus", 0, "`number` of vCPUs for VMs that have none in the input")
	f.Func("vm-memory", "memory `size` for VMs that have none in the input, such as 4G", func(text string) error {
		size, err := units.ParseSize(text)
		c.vmMemoryMiB = size / units.MiB
		return err
	})
	cli.AddIdleWatts(f, &c.idleWatts)
	f.StringVar(&c.trace, "trace", "", "`directory` with the trace")
	f.StringVar(&c.policy, "policy", "headroom", "`names` of policies, separated by commas, or all")
	f.StringVar(&c.hosts, "hosts", "", "the `hosts`, such as 6x32c,256G, or a JSON file (default: derived from the demand)")
	f.Uint64Var(&c.seed, "seed", 1, "random seed")
	f.StringVar(&c.chart, "chart", "", "write a chart of contention and migrations over time to this .svg or .png `file`")
	f.BoolVar(&c.csv, "csv", false, "print CSV instead of text")
	f.BoolVar(&c.published, "published", false,
		"use the setup of CloudSim's publications for PlanetLab: 800 hosts of 4 GiB, memory not enforced, idle VMs deleted")
	f.Float64Var(&c.faults.LostGossip, "lose-gossip", 0, "`share` of gossip digests that are lost, from 0 to 1")
	f.Float64Var(&c.faults.StaleOffers, "stale-offers", 0, "`share` of offers that arrive too late, from 0 to 1")
	f.Float64Var(&c.faults.DeadAgents, "dead-agents", 0, "`share` of hosts whose agent does not run, from 0 to 1")
	f.Float64Var(&c.faults.FailedMigrations, "fail-migrations", 0, "`share` of migrations that fail, from 0 to 1")
	f.Float64Var(&c.faults.SlowMigrations, "slow-migrations", 0, "`share` of migrations that take four times as long, from 0 to 1")
	f.Float64Var(&c.faults.WrongForecasts, "wrong-forecasts", 0, "relative `error` added to the forecasts")
	return cmd
}

func (c *simulateCmd) checkFlags(args []string) error {
	sources := 0
	for _, isGiven := range []bool{len(args) > 0, c.source.prometheus.URL != "", c.cluster, c.trace != ""} {
		if isGiven {
			sources++
		}
	}
	if sources != 1 {
		return fmt.Errorf("%w: specify one of FILE, --prometheus URL, --cluster and --trace DIR", cli.ErrUsage)
	}
	if c.published && c.trace == "" {
		return fmt.Errorf("%w: --published needs --trace", cli.ErrUsage)
	}
	if ext := strings.ToLower(filepath.Ext(c.chart)); c.chart != "" && ext != ".svg" && ext != ".png" {
		return fmt.Errorf("%w: --chart %s: the name must end in .svg or .png", cli.ErrUsage, c.chart)
	}
	f := &c.faults
	shares := map[string]float64{"lose-gossip": f.LostGossip, "stale-offers": f.StaleOffers, "dead-agents": f.DeadAgents,
		"fail-migrations": f.FailedMigrations, "slow-migrations": f.SlowMigrations}
	for _, flag := range slices.Sorted(maps.Keys(shares)) {
		if share := shares[flag]; !(share >= 0 && share <= 1) {
			return fmt.Errorf("%w: --%s %g: use a fraction from 0 to 1, such as 0.1 for 10 %%", cli.ErrUsage, flag, share)
		}
	}
	if !(f.WrongForecasts >= 0 && f.WrongForecasts <= 100) {
		return fmt.Errorf("%w: --wrong-forecasts %g: use 0 to 100, such as 0.3 for 30 %%", cli.ErrUsage, f.WrongForecasts)
	}
	if c.cluster {
		return c.source.checkFlags(args, maxImport)
	}
	return c.source.checkFlags(args, maxDuration)
}

func (c *simulateCmd) runTrace() error {
	s, err := c.loadSetup()
	if err != nil {
		return err
	}
	return c.comparePolicies(s, &policyChart{title: c.trace}, "")
}

// comparePolicies prints the results of the policies that --policy names.
func (c *simulateCmd) comparePolicies(s simulate.Setup, chart *policyChart, caveat string) error {
	policies := strings.Split(c.policy, ",")
	if c.policy == "all" {
		policies = simulate.Policies()
	}
	results, err := c.runPolicies(s, policies, chart)
	if err != nil {
		return err
	}
	if err := c.printResults(results, caveat); err != nil || c.chart == "" {
		return err
	}
	return chart.writeFile(c.chart)
}

// newOptions returns the options of a run, whose progress is shown with a label.
func (c *simulateCmd) newOptions(policy, label string) simulate.Options {
	return simulate.Options{Policy: policy, Seed: c.seed, Faults: c.faults, ForEach: runParallel, OnProgress: c.newProgressBar(label)}
}

func (c *simulateCmd) runPolicies(s simulate.Setup, policies []string, chart *policyChart) (results []simulate.Result, err error) {
	for _, p := range policies {
		o := c.newOptions(strings.TrimSpace(p), p)
		if c.chart != "" {
			o.OnStep = chart.addPolicy(o.Policy)
		}
		r, err := simulate.Run(s, o)
		if errors.Is(err, simulate.ErrPolicy) {
			return nil, fmt.Errorf("%w: %w", cli.ErrUsage, err)
		}
		if err != nil {
			return nil, err
		}
		results = append(results, r)
	}
	return results, nil
}

// printResults prints the results as text, JSON or CSV. In JSON a single result is an
// object and several are a list.
func (c *simulateCmd) printResults(results []simulate.Result, caveat string) error {
	switch {
	case c.session.WantsJSON() && len(results) == 1:
		return cli.WriteJSON(c.out, results[0])
	case c.csv:
		return c.writeCSV(results)
	}
	return c.printResult(results, func(w *tabwriter.Writer) { simulateTable(w, results, caveat) })
}

func (c *simulateCmd) loadSetup() (simulate.Setup, error) {
	if c.published {
		return ReadPublished(c.trace)
	}
	if c.hosts == "" {
		return ReadToCompare(c.trace, nil, c.seed)
	}
	hosts, err := c.readTraceHosts()
	if err != nil {
		return simulate.Setup{}, err
	}
	return ReadToCompare(c.trace, hosts, c.seed)
}

// traceMHz is the speed of a core of --hosts for a trace, whose demand is in MHz.
const traceMHz = 3067

func (c *simulateCmd) readTraceHosts() (out []simulate.Host, err error) {
	if c.hasHostsFile() {
		return readHosts(c.hosts)
	}
	hosts, err := c.readSiteHosts()
	for i, h := range hosts {
		out = append(out, h.Simulated(i, traceMHz))
	}
	return out, err
}

// newProgressBar returns a function that draws a progress bar, or nil if standard
// error is not a terminal.
func (c *simulateCmd) newProgressBar(policy string) func(done, of int) {
	f, ok := c.errOut.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return nil
	}
	const width = 40
	last := -1
	return func(done, of int) {
		if p := 100 * done / max(1, of); p != last {
			last = p
			fmt.Fprintf(f, "\r%-14s [%-*s] %3d %%", policy, width, strings.Repeat("=", width*p/100), p)
			if p == 100 {
				fmt.Fprint(f, "\r\033[K")
			}
		}
	}
}

// runParallel calls do(0) to do(n-1) on all cores and waits for them.
func runParallel(n int, do func(i int)) {
	var next atomic.Int64
	var wg sync.WaitGroup
	for range min(n, runtime.GOMAXPROCS(0)) {
		wg.Go(func() {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				do(i)
			}
		})
	}
	wg.Wait()
}

var simulateColumns = []string{"policy", "contention_core_seconds", "non_cpu_contention_core_seconds",
	"migrations", "migrated_gib", "blackout_s", "unhelpful_moves", "ping_pongs",
	"energy_kwh", "slatah_percent", "pdm_percent", "slav_percent", "move_loss_core_seconds", "cpu_gap_points", "memory_gap_points"}

var resultColumns = display.Columns[simulate.Result]{
	{Head: "POLICY", Cell: func(r simulate.Result) string { return r.Policy }},
	{Head: "CONTENTION(core-s)", Cell: func(r simulate.Result) string { return fmt.Sprintf("%.1f", r.Contention) }},
	{
		Head: "DISK+NETWORK(core-s)",
		Cell: func(r simulate.Result) string { return fmt.Sprintf("%.1f", r.NonCPUContention) },
	},
	{Head: "MIGRATIONS", Cell: func(r simulate.Result) string { return strconv.Itoa(r.Migrations) }},
	{Head: "COPIED(GiB)", Cell: func(r simulate.Result) string { return fmt.Sprintf("%.1f", r.MigratedGiB) }},
	{Head: "DOWNTIME(s)", Cell: func(r simulate.Result) string { return fmt.Sprintf("%.1f", r.BlackoutS) }},
	{Head: "UNHELPFUL", Cell: func(r simulate.Result) string { return strconv.Itoa(r.UnhelpfulMoves) }},
	{Head: "PING-PONGS", Cell: func(r simulate.Result) string { return strconv.Itoa(r.PingPongs) }},
	{Head: "ENERGY(kWh)", Cell: func(r simulate.Result) string { return fmt.Sprintf("%.2f", r.EnergyKWh) }},
	{Head: "SLATAH(%)", Cell: func(r simulate.Result) string { return fmt.Sprintf("%.3f", r.SLATAHPercent) }},
	{Head: "PDM(%)", Cell: func(r simulate.Result) string { return fmt.Sprintf("%.4f", r.PDMPercent) }},
	{Head: "SLAV(%)", Cell: func(r simulate.Result) string { return fmt.Sprintf("%.5f", r.SLAVPercent) }},
	{Head: "MIGRATION-LOSS(core-s)", Cell: func(r simulate.Result) string { return fmt.Sprintf("%.1f", r.MoveLoss) }},
	{Head: "CPU-GAP(%)", Cell: func(r simulate.Result) string { return fmt.Sprintf("%.0f", r.CPUGap) }},
	{Head: "MEMORY-GAP(%)", Cell: func(r simulate.Result) string { return fmt.Sprintf("%.0f", r.MemoryGap) }},
	{Head: "LOST(core-s)", Cell: func(r simulate.Result) string { return fmt.Sprintf("%.1f", r.Lost()) }},
}

func simulateTable(w *tabwriter.Writer, results []simulate.Result, caveat string) {
	r := &results[0]
	cli.WriteRow(w, fmt.Sprintf("%s: %d VMs, %d hosts, %d steps, %.0f core-seconds of demand", r.Setup, r.VMs, r.Hosts, r.Steps, r.Demand))
	cli.WriteTable(w, resultColumns.Tabulate(results, display.NoGaps))
	ours := slices.IndexFunc(results, func(r simulate.Result) bool { return r.Policy == "headroom" })
	if baseline := findBestBaseline(results); baseline != nil && ours >= 0 {
		cli.WriteRow(w, "The best of these baselines is "+baseline.Policy+". "+addCaveat(compareWithBaseline(&results[ours], baseline), caveat))
	}
}

func (c *simulateCmd) writeCSV(results []simulate.Result) error {
	w := csv.NewWriter(c.out)
	lines := [][]string{append([]string{"seed"}, simulateColumns...)}
	for _, row := range resultColumns[:len(simulateColumns)].Tabulate(results, display.NoGaps).Rows {
		lines = append(lines, append([]string{strconv.FormatUint(c.seed, 10)}, row.Cells...))
	}
	if err := w.WriteAll(lines); err != nil {
		return fmt.Errorf("write: %w", err)
	}
	return nil
}
