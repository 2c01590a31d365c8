package agent

import (
	"context"
	"errors"
	"net"
	"net/http"
	"time"

	"headroom/agent/api"
	"headroom/agent/events"
	"headroom/agent/scheduler"
	"headroom/agent/server"
	"headroom/internal/httpserver"
	"headroom/mesh"
)

// Services returns what answers the routes of the API.
func (a *Agent) Services() api.Services {
	return api.Services{
		Status:        a.source,
		Guests:        a.source,
		Migrations:    a.source,
		Commands:      a.source,
		Acceptances:   a.findings,
		Audit:         a.records.Audit,
		Cordon:        a.admission.Gate,
		Events:        a.events,
		Failures:      a.failures,
		Health:        a.health,
		History:       a.analysis.Queries,
		Inventory:     a.hosts,
		Notifications: a.notifier,
		Placement:     a.capacity,
		Plans:         a.advisor,
		Power:         a.power,
		Returns:       a.maintenance.Returner,
	}
}

func (a *Agent) newSource(describer *scheduler.Describer) *server.Source {
	o := &a.opts

	return server.New(server.Options{
		Config:        a.state.Config,
		Policy:        a.state.Policy,
		ID:            o.ID,
		Name:          o.Name,
		Version:       o.Version,
		BootID:        o.readBootID(),
		DriverName:    a.driver.Traits().Name,
		DriverAddress: a.driver.Traits().Address,
		Simulated:     o.Simulated,
		Started:       a.state.Started,
		Logger:        o.Logger,

		Driver:   a.driver,
		Mover:    a.driver,
		Features: a.driver.Features(),
		Sampler:  o.Sampler,
		Links:    o.Links,
		Mesh:     o.Mesh,
		Store:    o.Store,
		Mirror:   a.mirror,

		Cluster:    a.cluster,
		Hosts:      a.hosts,
		Commands:   a.state.Commands,
		Decisions:  a.records.Decisions,
		Migrations: a.records.Migrations,
		Offers:     a.records.Offers,
		Totals:     a.records.Totals,
		Events:     a.events,
		Surveyor:   a.capacity.Surveyor,
		Failover:   a.capacity.Failover,
		Drainer:    a.maintenance.Drainer,
		Returner:   a.maintenance.Returner,
		Offline:    a.maintenance.Offline,
		Shutdown:   a.maintenance.Shutdown,
		History:    a.analysis.Queries,
		Advisor:    a.advisor,
		Findings:   a.findings,
		Power:      a.power,
		Health:     a.health,

		SendSummary:      a.notifier.EnqueueSummary,
		View:             a.state.Current,
		Guard:            a.driver.Guard,
		StartMigration:   a.migrator.StartForOperator,
		DescribeVM:       describer.DescribeCurrent,
		FindMemoryNeed:   describer.FindMemoryNeed,
		RequestInventory: a.poller.RequestUncachedInventory,
		Relearn:          a.analysis.Relearn,
		ListStorage:      a.describeStorage,
		SetMode:          a.state.SetMode,
		FindLoweredMode:  a.state.FindLoweredMode,
	})
}

// startServers answers on the listeners, and operators on other machines. It returns what ends the former.
func (a *Agent) startServers(start starter) (shutDown func(context.Context) error) {
	o := &a.opts
	metrics := server.NewMetrics(a.source)

	local := api.NewServer(a.Services(), metrics, o.Logger)
	if o.Listener != nil {
		start("local socket", func(context.Context) error { return local.Serve(o.Listener) })
	}

	readOnly := api.NewReadOnlyServer(a.Services(), metrics, o.Logger)
	if o.ReadOnlyListener != nil {
		start("read-only socket", func(context.Context) error { return readOnly.Serve(o.ReadOnlyListener) })
	}

	a.serveOperators(metrics)

	metricsServer := newMetricsServer(metrics)
	if o.MetricsListener != nil {
		start("metrics", func(context.Context) error { return serveUntilClosed(metricsServer, o.MetricsListener) })
	}

	if o.SerfListener != nil {
		serf := events.SerfServer{
			Name:    o.Name,
			Version: o.Version,
			Members: a.source.Members,
			Events:  a.events,
			Key:     o.SerfKey,
			Logger:  o.Logger,
		}
		start("serf's tools", func(ctx context.Context) error { return serf.Serve(ctx, o.SerfListener) })
	}

	return func(ctx context.Context) error {
		return errors.Join(local.Shutdown(ctx), readOnly.Shutdown(ctx), metricsServer.Shutdown(ctx))
	}
}

// serveOperators answers operators on other machines until the mesh closes. They have a server of
// their own, so that they use none of the event streams of the local socket.
func (a *Agent) serveOperators(metrics http.Handler) {
	if a.opts.handleOperators == nil {
		return
	}

	server := api.NewServer(a.Services(), metrics, a.opts.Logger)
	a.opts.handleOperators(func(o mesh.Operator, w http.ResponseWriter, r *http.Request) {
		server.ServeOperator(api.Operator{Name: o.Name, ReadOnly: o.ReadOnly}, w, r)
	})
}

func newMetricsServer(metrics http.Handler) *http.Server {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", metrics)
	server := &http.Server{
		Handler:           mux,
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       10 * time.Second,
		WriteTimeout:      30 * time.Second,
	}
	httpserver.CloseUnusedOnShutdown(server)

	return server
}

func serveUntilClosed(s *http.Server, l net.Listener) error {
	if err := s.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}

	return nil
}
