// Command play runs simulated hosts until Ctrl-C, for people who want to try headroom without root and libvirt.
// The agents are real. They start with two weeks of simulated history, in which one host ran short of network
// bandwidth and of CPU yesterday. Both happen again, and the planner has to resolve them.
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
	"headroom/agent/units"
	"headroom/mesh"
)

// All agents share this machine, which limits their number.
const (
	minHosts = 3
	maxHosts = 32
)

func main() {
	hosts := flag.Int("hosts", minHosts, "number of hosts")
	flag.Usage = func() {
		fmt.Printf("play [-hosts N] runs %d to %d simulated hosts with real agents until Ctrl-C, and prints commands to try.\n", minHosts, maxHosts)
	}
	if flag.Parse(); flag.NArg() > 0 || *hosts < minHosts || *hosts > maxHosts {
		flag.Usage()
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	if err := run(ctx, *hosts); err != nil {
		fmt.Fprintln(os.Stderr, "play:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, hosts int) (err error) {
	fmt.Printf("Starting %d simulated hosts. Their agents first measure the VMs for about a minute.\n", hosts)
	c, err := newCluster(hosts)
	if err != nil {
		return err
	}
	defer func() {
		fmt.Println("\nStopping the agents and removing their files.")
		err = errors.Join(err, c.Close())
	}()
	text, err := prepareGreeting(ctx, c)
	if err != nil && ctx.Err() == nil {
		return err
	}
	fmt.Print(text)
	isSettled := false
	for watcher := newWatcher(os.Stdout, c.Hosts); ctx.Err() == nil; time.Sleep(pollInterval) {
		watcher.update(ctx)
		if !isSettled && hasSettled(ctx, c.Cluster) {
			isSettled = true
			watcher.update(ctx) // the last one may just have ended
			fmt.Print(epilogue)
		}
	}
	return nil
}

// prepareGreeting starts the cluster, and returns the greeting as soon as its commands work.
func prepareGreeting(ctx context.Context, c *cluster) (string, error) {
	if err := c.start(ctx); err != nil {
		return "", err
	}
	if err := awaitReady(ctx, c.Hosts); err != nil {
		return "", err
	}
	credentials, err := c.IssueOperator(mesh.Operator{Name: "you", Expires: time.Now().Add(30 * units.Day)})
	yesterday := findYesterdaysSale(c.createdAt).Format(time.DateOnly) // a date stays valid after midnight
	return fmt.Sprintf(greeting, len(c.Hosts), len(c.guests), credentials, yesterday), err
}

// newSettings returns the default configuration in mode auto, with shorter times so that the planner starts sooner.
func newSettings() config.Config {
	c := config.Default()
	c.Agent.Mode = "auto"
	c.Forecast.Step, c.Forecast.Horizon = config.DurationOf(5*time.Second), 18
	c.Forecast.Warmup, c.Forecast.BootTime = 25, config.DurationOf(0)
	c.Planner.Round, c.Planner.MaxJitter = config.DurationOf(2*time.Second), config.DurationOf(time.Second)
	c.Planner.Bandwidth = 1e9                               // a simulated host has no port to read it from
	c.Mesh.StableAfter = config.DurationOf(8 * time.Second) // a new cluster waits three times as long
	return c
}

// greeting has places for the numbers of hosts and VMs, an operator's credentials, and yesterday's date.
const greeting = `
%[1]d simulated hosts are running, with %[2]d VMs and two weeks of simulated history.
Their agents are real. Nothing else on this machine is touched.

Yesterday the database db1 was slow twice. At 10:00 two uploads saturated the uplink of
hv1, the oldest host, and at 14:00 a sale overloaded its CPUs.
Both loads are rising again now. This time headroom is in mode auto, and migrates VMs in advance.

Watch below, and try these commands in a second terminal in this directory:

  export HEADROOM_CREDENTIALS=%[3]s

  bin/headroom ui                                   # see the cluster in your browser
  bin/headroom cluster                              # the load and forecast of each host
  bin/headroom explain db1 --at '%[4]s 10:00'  # why was db1 slow in the morning?
  bin/headroom explain db1 --at '%[4]s 14:00'  # and in the afternoon?
  bin/headroom history db1 --since 2d               # its CPU, wait, memory, disk and network
  bin/headroom history --since 7d --sort wait       # which VMs waited most?
  bin/headroom explain web1                         # why did this VM migrate or stay?
  bin/headroom report --since 14d                   # benefit, oversized VMs and trends
  bin/headroom capacity                             # can the cluster lose a host?
  bin/headroom drain --on hv1 --dry-run             # the plan for one host's maintenance

Ctrl-C ends everything.

`

// epilogue follows the migrations, since a host cannot be drained while a VM arrives.
const epilogue = `
The migrations have ended. Now also try:

  bin/headroom maintain --dry-run                   # the plan for updating all hosts

`
