package agent

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"headroom/agent/admission"
	"headroom/agent/analysis"
	"headroom/agent/config"
	"headroom/agent/events"
	"headroom/agent/peers"
	"headroom/agent/work"
)

// starter runs a part in a goroutine of its own. If the part fails, the agent stops.
type starter func(name string, run func(context.Context) error)

// Run works until stop ends or a part fails, and returns when all goroutines have ended. When stop ends, it first waits
// for the migrations that need this agent.
func (a *Agent) Run(stop context.Context) error {
	o := &a.opts

	ctx, cancel := context.WithCancelCause(context.WithoutCancel(stop))
	defer cancel(nil)
	defer context.AfterFunc(stop, func() {
		if a.driver.Traits().CarriesCopies {
			a.migrator.FinishMigrations(ctx)
		}

		cancel(context.Cause(stop))
	})()

	var running sync.WaitGroup
	start := func(name string, run func(context.Context) error) {
		running.Go(func() {
			if err := run(ctx); err != nil && ctx.Err() == nil {
				cancel(fmt.Errorf("%s: %w", name, err))
			}
		})
	}

	a.startParts(start)
	shutDownServers := a.startServers(start)
	o.Logger.Info("agent started", "host", o.Name, "id", o.ID, "mode", a.state.Policy().Mode,
		"sampler", o.Sampler.Tier(), "simulated", o.Simulated)

	<-ctx.Done()

	stopCtx, done := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
	defer done()
	err := shutDownServers(stopCtx)
	running.Wait()
	a.cluster.Wait()
	o.Logger.Info("agent stopped")

	if cause := context.Cause(ctx); !errors.Is(cause, context.Canceled) {
		err = errors.Join(cause, err)
	}

	return err
}

func (a *Agent) startParts(start starter) {
	o := &a.opts
	handlers := events.Handlers{
		Host:     o.Name,
		Members:  a.source.Members,
		VMs:      a.source.Guests,
		Programs: func() []config.Handler { return a.state.Config().Events.Handlers },
		Logger:   o.Logger,
	}
	backfill := analysis.NewBackfill(analysis.BackfillOptions{
		Mesh:          o.Mesh,
		History:       o.Store,
		Logger:        o.Logger,
		ListVMs:       a.state.ListVMs,
		ListLivePeers: a.hosts.ListLivePeers,
		CoreSpeed:     func() float64 { return a.state.Published().Host.CoreSpeed },
		Relearn:       a.analysis.Relearn,
		Habits:        a.analysis.Habits,
	})

	start("history", func(ctx context.Context) error {
		o.Store.Run(ctx)
		return nil
	})
	start("clock", peers.ClockConfirmer{Mesh: o.Mesh, ListLivePeers: a.hosts.ListLivePeers, Clock: o.Store.Clock()}.Run)
	if a.mirror != nil {
		start("influxdb", a.mirror.Run)
	}

	start("driver", a.driver.Run)
	start("inventory", a.poller.Run)
	start("event handlers", func(ctx context.Context) error { return handlers.Run(ctx, a.events) })
	start("dirty rates", a.poller.MeasureDirtyRates)
	start("far forecasts", a.analysis.Far.Run)
	start("habits", a.analysis.Habits.Run)
	start("history backfill", backfill.Run)
	start("history queries", a.analysis.Queries.Run)
	start("loop", a.loop.Run)
	start("cluster", a.cluster.Run)
	start("capacity and maintenance", a.runServices)
	a.advisor.Serve()
	start("admission", a.admission.RunGate)
	start("allocation", func(ctx context.Context) error {
		a.admission.Ledger.Run(ctx, admission.Cluster{Mesh: o.Mesh, ListPeers: a.hosts.ListLivePeers}, o.Logger)
		return nil
	})
	start("health", a.health.Run)
	start("notifications", a.notifier.Run)
	start("power", a.power.Run)
}

// runServices answers other hosts, and does what is due, until ctx ends.
func (a *Agent) runServices(ctx context.Context) error {
	a.hosts.Serve()
	a.capacity.Surveyor.Serve()
	a.capacity.Reservations.Serve()
	a.maintenance.Returner.Serve()
	a.findings.Serve()
	a.failures.Serve()

	var running sync.WaitGroup
	running.Go(func() { a.capacity.Failover.Run(ctx) })
	running.Go(func() { a.failures.Run(ctx) })
	running.Go(func() { a.findings.InheritStatement(ctx) })
	running.Go(func() { a.maintenance.Drainer.Run(ctx) })
	a.maintenance.Shutdown.ServePeers()
	running.Go(func() { a.maintenance.Shutdown.WatchCeph(ctx) })
	running.Go(func() { a.maintenance.Returner.Run(ctx) })
	running.Go(func() { a.capacity.Zones.Run(ctx) })
	running.Go(func() { a.poller.WatchStorage(ctx) })

	work.Repeat(ctx, time.Second, 4*time.Second, func(ctx context.Context) {
		a.saveHostsAndHomes()
		a.capacity.Reservations.Tend(ctx)
	})

	running.Wait()
	a.saveHostsAndHomes()

	return nil
}

func (a *Agent) saveHostsAndHomes() {
	if err := errors.Join(a.hosts.Save(), a.maintenance.Returner.SaveHomes()); err != nil {
		a.opts.Logger.Warn("cannot save the host inventory and the VMs' original hosts", "err", err)
	}
}
