// Command play runs three simulated hosts until Ctrl-C, for people who want to try headroom
// without root and libvirt. The agents are real. The demand of the VMs keeps changing, so
// that the agents migrate one every few minutes. play prints commands to try, and a line for
// each migration.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"headroom/agent/config"
	"headroom/agent/hypervisor/simulated"
	"headroom/mesh"
	"headroom/tests/simcluster"
)

const (
	hostCores  = 4
	hostMiB    = 16384
	vmsPerHost = 4
	seed       = 610 // of the VMs' demand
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
	if err := startCluster(ctx, c); err != nil {
		return errors.Join(err, c.Close())
	}
	credentials, err := c.IssueOperator(mesh.Operator{Name: "you", Expires: time.Now().Add(30 * 24 * time.Hour)})
	if err != nil {
		return errors.Join(err, c.Close())
	}
	printGreeting(c.Hosts, credentials)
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

func startCluster(ctx context.Context, c *simcluster.Cluster) error {
	if err := c.Start(ctx, settings(), hostCores, hostMiB); err != nil {
		return err
	}
	for i := range vmsPerHost * len(c.Hosts) {
		vm, demand := simulated.ExampleVM(seed, i)
		if err := c.AddVM(c.Hosts[i%len(c.Hosts)], vm, demand); err != nil {
			return err
		}
	}
	return nil
}

// settings returns the default configuration with shorter times, so that more happens.
func settings() config.Config {
	c := config.Default()
	c.Agent.Mode = "auto"
	c.Forecast.Step, c.Forecast.Warmup, c.Forecast.BootTime = config.DurationOf(5*time.Second), 30, config.DurationOf(0)
	p := &c.Planner
	p.Round = config.DurationOf(2 * time.Second)
	p.RefusalBackoff = config.DurationOf(10 * time.Second)
	p.Bandwidth = 200e6
	c.Mesh.StableAfter = config.DurationOf(3 * time.Second)
	return c
}

// greeting has places for the names of the hosts, the number of VMs, the socket of the
// first host, those of the others, and an operator's credentials.
const greeting = `
Three simulated hosts are running: %s, with %d VMs.
Their agents are real. They forecast what the VMs will need, and migrate a VM
before its host runs short. Nothing else on this machine is touched.

Open a second terminal in this folder and try:

  export HEADROOM_SOCKET=%s

  bin/headroom ui               see all of it in your browser
  bin/headroom top              the same in this terminal
  bin/headroom cluster          the same in a table, once
  bin/headroom status           is this host well, and what does it expect?
  bin/headroom vms              its VMs, and what they are forecast to need
  bin/headroom forecast web1    the forecast of one VM
  bin/headroom plan             what the agent would do now, and why
  bin/headroom explain web1     why this VM moved or stayed
  bin/headroom migrations       what moved lately
  bin/headroom migrate web1     move this VM now, if another host has room for it

The other hosts answer at
  %s

To give orders to all hosts, as from an operator's own machine:

  unset HEADROOM_SOCKET
  export HEADROOM_CREDENTIALS=%s
  bin/headroom drain --on hv2 --dry-run

The first migration comes within a few minutes. Ctrl-C ends everything.

`

func printGreeting(hosts []*simcluster.Host, credentials string) {
	var names, sockets []string
	for _, h := range hosts {
		names = append(names, h.Name)
		sockets = append(sockets, h.Socket)
	}
	fmt.Printf(greeting, strings.Join(names, ", "), vmsPerHost*len(hosts), sockets[0], strings.Join(sockets[1:], "\n  "), credentials)
}
