package agent

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/agent/config"
	"headroom/agent/failure"
	"headroom/agent/recording"
	"headroom/agent/server"
	"headroom/agent/trend"
	"headroom/planner"
)

// assessCluster makes an agent with the default settings for each host, in this process. These agents never run: each
// publishes one view of a recording, and then they answer each other as installed ones do.
// It needs at least one host without a failure.
func assessCluster(
	ctx context.Context,
	r api.AssessRequest,
	recorded *recording.Cluster,
	setDriver func(*Options),
) (api.AssessResult, error) {
	var network cluster.LocalNetwork
	var agents []server.RecordedAgent
	var watchers []*failure.Watcher

	for _, h := range recorded.Hosts {
		node := network.AddNode(h.Name, h.Failure)
		if h.Failure != nil {
			continue
		}

		o := Options{
			Config:           config.Default(),
			ID:               planner.HostID(h.Name),
			Name:             h.Name,
			Logger:           slog.New(slog.DiscardHandler),
			Mesh:             node,
			Store:            h,
			Journal:          h,
			Host:             h,
			sharesProcess:    true,
			recordedPressure: &recorded.Pressure,
		}
		setDriver(&o)

		a, err := New(o)
		if err != nil {
			return api.AssessResult{}, fmt.Errorf("assess %s: %w", h.Name, err)
		}
		agents = append(agents, a.serveRecording(h, recorded.Year))
		watchers = append(watchers, a.failures)
	}

	var publishing sync.WaitGroup
	for _, a := range agents {
		publishing.Go(func() { a.PublishView(ctx) })
	}

	publishing.Wait()
	watchers[0].Check(ctx) // that agent gathers the answers

	return server.Assess(ctx, r, recorded, agents)
}

// serveRecording takes the place of Run. The caller publishes the first view.
func (a *Agent) serveRecording(h *recording.Host, year trend.Year) server.RecordedAgent {
	for at, pools := range h.ReplayPools(time.Now()) {
		a.storage.Observe(at, pools)
	}

	a.capacity.Surveyor.Serve()
	a.advisor.Serve()
	a.failures.Serve()
	a.analysis.Queries.Serve()
	a.analysis.Queries.NoteYear(year)
	a.analysis.Habits.LearnRecording(h, time.Now())

	return server.RecordedAgent{
		Source:      a.source,
		Services:    a.Services(),
		Placer:      a.capacity.Placer,
		Recorded:    h,
		PublishView: func(ctx context.Context) { a.loop.PublishRecording(ctx, a.poller, h) },
		Published:   a.state.Published,
	}
}
