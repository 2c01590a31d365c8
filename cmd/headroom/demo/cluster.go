package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"headroom/agent"
	"headroom/agent/host"
	"headroom/agent/simulated"
)

// cluster has unequal hosts with uplinks and shared storage, so it runs the agents of its simcluster itself.
type cluster struct {
	*Cluster
	guests     []guest
	script     script
	agents     errgroup.Group
	stopAgents context.CancelFunc

	// seed is the address of the agent that started first. A join to one that does not run yet would wait for a retry.
	seed    string
	joining sync.Mutex // held while an agent starts
}

func newCluster(hosts int) (*cluster, error) {
	var names []string
	for i := range hosts {
		names = append(names, fmt.Sprint("hv", i+1))
	}
	files, err := NewCluster(names...)
	if err != nil {
		return nil, err
	}
	files.World = simulated.NewWorld()
	files.World.Clock = newSteppedClock()
	files.World.BytesPerSecond = newHardware.uplink
	return &cluster{Cluster: files, guests: listGuests(hosts), script: newScript(time.Now()), stopAgents: func() {}}, nil
}

// newSteppedClock follows the steps of a World. Otherwise a late sample would have a step too many, and show as a spike.
func newSteppedClock() func() time.Time {
	origin := time.Now()
	return func() time.Time { return origin.Add(time.Since(origin).Truncate(simulated.Tick)) }
}

// start runs all hosts. The first one starts last and its sale is timed by that, so that a slow machine misses nothing.
func (c *cluster) start(ctx context.Context) error {
	var agentsCtx context.Context
	agentsCtx, c.stopAgents = context.WithCancel(context.WithoutCancel(ctx))

	startHost := func(index int, awaitTurn func() error) error {
		if err := ctx.Err(); err != nil {
			return err
		}

		h, sampler := c.Hosts[index], c.newHostSampler(index)
		if err := sampler.writeHistory(h, awaitTurn); err != nil {
			return fmt.Errorf("history of %s: %w", h.Name, err)
		}

		if err := c.startAgent(agentsCtx, h, sampler); err != nil {
			return fmt.Errorf("agent of %s: %w", h.Name, err)
		}

		return nil
	}

	var others errgroup.Group
	others.SetLimit(runtime.GOMAXPROCS(0))
	for index := 1; index < len(c.Hosts); index++ {
		others.Go(func() error { return startHost(index, func() error { return nil }) })
	}

	err := startHost(0, others.Wait)
	return cmp.Or(others.Wait(), err)
}

// startAgent starts the VMs first, because an agent takes those that appear later for booting ones.
func (c *cluster) startAgent(ctx context.Context, h *Host, sampler *hostSampler) error {
	c.joining.Lock()
	defer c.joining.Unlock()

	hw := sampler.hardware
	ip := netip.MustParseAddrPort(h.Address()).Addr().String() // names the host in the World
	driver := c.World.AddHost(ip, hw.cores, hw.memoryGiB*gib)
	c.World.Resources().SetHost(ip, simulated.Host{Uplink: hw.uplink})
	for _, g := range sampler.guests {
		c.World.Resources().SetWorkload(g.id, sampler.script.newWorkload(g))
		if err := c.AddVM(h, g.newDomain(), func(time.Duration) float64 { return 0 }); err != nil {
			return err
		}
	}

	log, err := os.Create(h.Log)
	if err != nil {
		return err
	}
	id, settings := c.Configure(h, newSettings())
	c.seed = cmp.Or(c.seed, h.bind)
	settings.Mesh.Join = []string{c.seed}
	options := agent.Options{Config: settings, Version: "simulated", Logger: slog.New(slog.NewTextHandler(log, nil)),
		Links:   c.newLinkReader(driver, ip),
		Uplinks: c.World.Resources().Uplinks(ip)}
	options.FindUplinks = func() (host.Uplinks, error) { return c.World.Resources().Uplinks(ip), nil }
	a, closeAll, err := agent.OpenSimulatedWith(ctx, options, id, driver, nil)
	if err != nil {
		return errors.Join(err, log.Close())
	}
	c.agents.Go(func() error { return errors.Join(closeAll(a.Run(ctx)), log.Close()) })
	return nil
}

// listGuestsOf returns the guests that a host has at the start.
func (c *cluster) listGuestsOf(host int) []guest {
	return slices.DeleteFunc(slices.Clone(c.guests), func(g guest) bool { return g.host != host })
}

// Close ends the agents and deletes all files.
func (c *cluster) Close() error {
	c.stopAgents()
	return errors.Join(c.agents.Wait(), c.Cluster.Close())
}
