// Command play runs three simulated hosts until Ctrl-C, for people who want to try headroom
// without root and libvirt. The agents are real. They start with two weeks of simulated history, in which a sale
// overloaded one host yesterday. The same sale begins again, and the planner has to avoid the overload.
// play prints commands to try, and a line for each migration.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"headroom/agent/config"
	"headroom/agent/history"
	"headroom/agent/units"
	"headroom/mesh"
	"headroom/tests/simcluster"
)

func main() {
	flag.Usage = func() {
		fmt.Println("play runs three simulated hosts with real agents until Ctrl-C, and prints commands to try. It takes no arguments.")
	}
	if flag.Parse(); flag.NArg() > 0 {
		flag.Usage()
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "play:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	c, err := simcluster.New("hv1", "hv2", "hv3")
	if err != nil {
		return err
	}
	credentials, err := startCluster(ctx, c)
	if err != nil {
		return errors.Join(err, c.Close())
	}
	fmt.Printf(greeting, len(guests), credentials)
	watcher := newWatcher(os.Stdout, c.Hosts)
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for ctx.Err() == nil {
		select {
		case <-tick.C:
			watcher.update(ctx)
		case <-ctx.Done():
		}
	}
	fmt.Println("\nStopping the agents and removing their files.")
	return c.Close()
}

// startCluster returns the file with an operator's credentials.
func startCluster(ctx context.Context, c *simcluster.Cluster) (string, error) {
	for i, h := range c.Hosts {
		h.FillHistory = func(store *history.Store) error { return fillHistory(store, i) }
	}
	c.LinkSpeed = linkSpeed
	if err := c.Start(ctx, newSettings(), hostCores, hostMiB); err != nil {
		return "", err
	}
	start := time.Now()
	for i, g := range guests {
		demand := func(age time.Duration) float64 { return findDemand(i, start.Add(age), start) }
		if err := c.AddVM(c.Hosts[g.host], newDomain(i), demand); err != nil {
			return "", err
		}
	}
	return c.IssueOperator(mesh.Operator{Name: "you", Expires: start.Add(30 * units.Day)})
}

// newSettings returns the default configuration in mode auto, with shorter times so that the planner starts sooner.
func newSettings() config.Config {
	c := config.Default()
	c.Agent.Mode = "auto"
	c.Forecast.Step, c.Forecast.Horizon = config.DurationOf(5*time.Second), 18
	c.Forecast.Warmup, c.Forecast.BootTime = 25, config.DurationOf(0)
	c.Planner.Round, c.Planner.MaxJitter = config.DurationOf(2*time.Second), config.DurationOf(time.Second)
	c.Planner.Bandwidth = linkSpeed
	c.Mesh.StableAfter = config.DurationOf(10 * time.Second) // a new cluster waits three times as long
	return c
}

// greeting has places for the number of VMs, and for an operator's credentials.
const greeting = `
Three simulated hosts are running, with %d VMs and two weeks of simulated history.
Their agents are real. Nothing else on this machine is touched.

Yesterday at 14:00, a sale overloaded hv1 and slowed down the database db1.
The same traffic is rising again now, and this time headroom is in mode auto.

Watch below, and try these commands in a second terminal in this directory:

  export HEADROOM_CREDENTIALS=%s

  bin/headroom ui                                  # see the cluster in your browser
  bin/headroom cluster                             # the load and forecast of each host
  bin/headroom explain db1 --at 'yesterday 14:00'  # why was db1 slow?
  bin/headroom history db1 --since 2d              # its CPU, wait, memory, disk and network
  bin/headroom history --since 7d --sort wait      # which VMs waited most?
  bin/headroom explain web1                        # why did this VM migrate or stay?
  bin/headroom report --since 14d                  # benefit, oversized VMs and trends
  bin/headroom capacity                            # can the cluster lose a host?
  bin/headroom drain --on hv2 --dry-run            # the plan for maintenance

The planner starts in about 30 seconds. Ctrl-C ends everything.

`
