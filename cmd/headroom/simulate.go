package main

import (
	"encoding/csv"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"text/tabwriter"

	"github.com/mattn/go-isatty"
	"github.com/spf13/cobra"

	"headroom/cmd/headroom/traces"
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
}

const simulateLong = `Simulate which VMs a policy would have moved, and how much contention would have been
left. The VMs have the demand that was recorded in a trace. The hosts are simulated.
The same arguments always give the same result.

The policy headroom uses the forecasts and the planner of this program. The policies
with -mmt- or -mc- in their names are those of CloudSim. The policy oracle knows the
future demand.

DIR is a folder with one day of the PlanetLab traces (files with one integer a line)
or with Bitbrains traces (.csv files). Without --hosts the number and the limits of the
hosts follow from the trace: the 99th percentile of the total demand takes 65 % of
their capacity.

UNHELPFUL counts migrations that avoided no contention in the day after them.
PING-PONGS counts returns to the previous host within two hours. SLATAH, PDM and SLAV
are the metrics of CloudSim for broken service levels.

Policies:
  `

func (c *simulateCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "simulate --trace DIR",
		Short: "Simulate which VMs headroom, or another policy, would have moved",
		Long:  simulateLong + strings.Join(simulate.Policies(), "\n  "),
		Example: `  headroom simulate --trace planetlab/20110303
  headroom simulate --trace planetlab/20110303 --policy headroom,reactive --chart compare.svg`,
		Args: exactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error { return runUntilInterrupted(cmd.Context(), c.run) },
	}
	f := cmd.Flags()
	f.StringVar(&c.trace, "trace", "", "`folder` with the trace")
	f.StringVar(&c.policy, "policy", "headroom", "`names` of policies, separated by commas, or all")
	f.StringVar(&c.hosts, "hosts", "", "JSON `file` that describes the hosts (default: derived from the trace)")
	f.Uint64Var(&c.seed, "seed", 1, "seed of the random numbers")
	f.StringVar(&c.chart, "chart", "", "write a chart of contention and migrations over time to this .svg or .png `file`")
	f.BoolVar(&c.csv, "csv", false, "print CSV instead of text")
	f.BoolVar(&c.published, "published", false, "use the setup of CloudSim's publications for PlanetLab: 800 hosts of 4 GiB, memory not enforced, idle VMs deleted")
	f.Float64Var(&c.faults.LostGossip, "lose-gossip", 0, "`share` of gossip digests that are lost, from 0 to 1")
	f.Float64Var(&c.faults.StaleOffers, "stale-offers", 0, "`share` of offers that arrive too late, from 0 to 1")
	f.Float64Var(&c.faults.DeadAgents, "dead-agents", 0, "`share` of hosts whose agent does not run, from 0 to 1")
	f.Float64Var(&c.faults.FailedMigrations, "fail-migrations", 0, "`share` of migrations that fail, from 0 to 1")
	f.Float64Var(&c.faults.SlowMigrations, "slow-migrations", 0, "`share` of migrations that take four times as long, from 0 to 1")
	f.Float64Var(&c.faults.WrongForecasts, "wrong-forecasts", 0, "relative `error` added to the forecasts")
	return cmd
}

func (c *simulateCmd) run() error {
	if c.trace == "" {
		return fmt.Errorf("%w: give the folder of a trace with --trace", errUsage)
	}
	if ext := strings.ToLower(filepath.Ext(c.chart)); c.chart != "" && ext != ".svg" && ext != ".png" {
		return fmt.Errorf("%w: --chart %s: the name must end in .svg or .png", errUsage, c.chart)
	}
	s, err := c.loadSetup()
	if err != nil {
		return err
	}
	policies := strings.Split(c.policy, ",")
	if c.policy == "all" {
		policies = simulate.Policies()
	}
	var results []simulate.Result
	var chart policyChart
	for _, p := range policies {
		o := simulate.Options{Policy: p, Seed: c.seed, Faults: c.faults, ForEach: runParallel, OnProgress: c.newProgressBar(p)}
		if c.chart != "" {
			o.OnStep = chart.addPolicy(p)
		}
		r, err := simulate.Run(s, o)
		if errors.Is(err, simulate.ErrPolicy) {
			return fmt.Errorf("%w: %w", errUsage, err)
		}
		if err != nil {
			return err
		}
		results = append(results, r)
	}
	if err := c.printResults(results); err != nil || c.chart == "" {
		return err
	}
	return chart.writeFile(c.chart, c.trace)
}

// printResults prints the results as text, JSON or CSV. In JSON a single result is an
// object and several are a list.
func (c *simulateCmd) printResults(results []simulate.Result) error {
	switch {
	case c.json && len(results) == 1:
		return writeJSON(c.out, results[0])
	case c.csv:
		return c.writeCSV(results)
	}
	return c.printResult(results, func(w *tabwriter.Writer) { simulateTable(w, results) })
}

func (c *simulateCmd) loadSetup() (simulate.Setup, error) {
	if c.published {
		return traces.ReadPublished(c.trace)
	}
	if c.hosts == "" {
		return traces.Read(c.trace, nil, c.seed)
	}
	hosts, err := traces.ReadHosts(c.hosts)
	if err != nil {
		return simulate.Setup{}, err
	}
	return traces.Read(c.trace, hosts, c.seed)
}

// newProgressBar returns a function that draws a progress bar, or nil if standard
// error is not a terminal.
func (c *simulateCmd) newProgressBar(policy string) func(done, of int) {
	f, ok := c.errOut.(*os.File)
	if !ok || !isatty.IsTerminal(f.Fd()) {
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

var simulateColumns = []string{"policy", "contention_core_seconds", "non_cpu_contention_core_seconds", "migrations", "migrated_gib", "blackout_s", "unhelpful_moves", "ping_pongs",
	"energy_kwh", "slatah_percent", "pdm_percent", "slav_percent"}

func simulateRow(r *simulate.Result) []string {
	f := func(v float64, digits int) string { return strconv.FormatFloat(v, 'f', digits, 64) }
	return []string{r.Policy, f(r.Contention, 1), f(r.NonCPUContention, 1), itoa(r.Migrations), f(r.MigratedGiB, 1), f(r.BlackoutS, 1), itoa(r.UnhelpfulMoves), itoa(r.PingPongs),
		f(r.EnergyKWh, 2), f(r.SLATAHPercent, 3), f(r.PDMPercent, 4), f(r.SLAVPercent, 5)}
}

func simulateTable(w *tabwriter.Writer, results []simulate.Result) {
	r := &results[0]
	writeRow(w, fmt.Sprintf("%s: %d VMs, %d hosts, %d steps, %.0f core-seconds of demand", r.Setup, r.VMs, r.Hosts, r.Steps, r.Demand))
	writeRow(w, "POLICY", "CONTENTION(core-s)", "DISK+NETWORK(core-s)", "MIGRATIONS", "COPIED(GiB)", "BLACKOUT(s)", "UNHELPFUL", "PING-PONGS", "ENERGY(kWh)", "SLATAH(%)", "PDM(%)", "SLAV(%)")
	for i := range results {
		writeRow(w, simulateRow(&results[i])...)
	}
}

func (c *simulateCmd) writeCSV(results []simulate.Result) error {
	w := csv.NewWriter(c.out)
	lines := [][]string{append([]string{"seed"}, simulateColumns...)}
	for i := range results {
		lines = append(lines, append([]string{strconv.FormatUint(c.seed, 10)}, simulateRow(&results[i])...))
	}
	if err := w.WriteAll(lines); err != nil {
		return fmt.Errorf("write: %w", err)
	}
	return nil
}
