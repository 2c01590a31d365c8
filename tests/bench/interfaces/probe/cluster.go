package probe

import (
	"errors"
	"net/http"
	"slices"
	"testing"
	"time"

	"headroom/agent"
	"headroom/agent/api"
	"headroom/agent/history"
	"headroom/tests/sites"
	"headroom/tests/testutil"
)

// The names of the costs that are no requests.
const (
	firstStart = "first start"
	restart    = "restart"
	// rest is as long as restart, and shows how much of that is the agents' ordinary work.
	rest = "at rest"
)

const (
	firstStartTime = 6 * time.Minute
	restartTime    = 30 * time.Second
	// largeStartTime lets the agents of a larger cluster collect examples for their slots. It ends between two samples.
	largeStartTime = 5*time.Minute + 31*time.Second + time.Second/3
	// requestTime is shortly before an interval of the history ends, which renews all weeks and far forecasts.
	requestTime = 9*time.Minute + 45*time.Second + time.Second/3
)

// cluster is whole agents with real databases on simulated hosts.
type cluster struct {
	*sites.Site
	opts   Options
	meter  *meter
	stores []*history.Store
	plan   *api.ClusterPlan // nil: not asked yet
	// scraper reads the metrics of the first host.
	scraper *http.Client
	// stopping is closed before the agents stop.
	stopping chan struct{}
}

// runCluster calls use with a cluster whose agents do not run yet.
func runCluster(t *testing.T, o Options, m *meter, use func(*cluster)) {
	sites.Run(t, "advise", func(s *sites.Site) {
		time.Sleep(time.Until(historyEnd))

		if !o.SkipsTraining {
			s.UseDefaults()
		}

		for _, host := range drawHosts(o) {
			s.AddHostWithoutAgent(host)
		}

		c := &cluster{Site: s, opts: o, meter: m}
		defer c.stopAgents()

		use(c)
	})
}

func (c *cluster) measureStarts() {
	if c.opts.SkipsTraining {
		c.meter.measureWork(firstStart, func() { c.runAgents(largeStartTime) })
		c.meter.measureWork(rest, func() { time.Sleep(restartTime) })

		return
	}

	c.meter.measureWork(firstStart, func() { c.runAgents(firstStartTime) })
	c.meter.measureWork(restart, func() {
		c.stopAgents()
		c.runAgents(restartTime)
	})
	c.checkFarForecasts()

	time.Sleep(time.Until(historyEnd.Add(requestTime - restartTime)))
	c.meter.measureWork(rest, func() { time.Sleep(restartTime) })
}

func (c *cluster) runAgents(length time.Duration) {
	c.stopping = make(chan struct{})

	for _, h := range c.Hosts {
		store, err := openHistory(c.opts.Dir, h.Name)
		if err != nil {
			c.T.Fatal(err)
		}

		c.stores = append(c.stores, store)
		h.EditOptions = func(parts *agent.Options) {
			parts.Mesh = meteredMesh{parts.Mesh, c.meter, h.Name}
			parts.Listener = meteredListener{parts.Listener, c.meter}

			if h == c.Hosts[0] {
				parts.MetricsListener, c.scraper = testutil.ListenInMemory()
			}

			parts.Store = store
			if c.opts.SkipsTraining {
				parts.Store = untrainedHistory{store, c.stopping}
			}
		}
		h.StartAgent()
	}

	time.Sleep(length)
}

func (c *cluster) stopAgents() {
	close(c.stopping)

	for i, store := range c.stores {
		c.Hosts[i].StopAgent()

		if err := store.Close(); err != nil {
			c.T.Error(err)
		}
	}

	c.stores = nil
}

// checkFarForecasts fails if a start was cheap because it has left work undone.
func (c *cluster) checkFarForecasts() {
	for _, h := range c.Hosts {
		status := sites.Ask[api.Status](h, "GET /status", nil)
		if status.Self.FarForecasts != len(h.VMs) {
			c.T.Fatalf("%s has far forecasts for %d of %d VMs", h.Name, status.Self.FarForecasts, len(h.VMs))
		}
	}
}

// checkAnswers fails unless all agents are ready.
func (c *cluster) checkAnswers() {
	for _, h := range sites.Ask[api.Cluster](c.Hosts[0], "GET /cluster", nil).Hosts {
		if h.Overview == nil || len(h.Overview.NotReady) > 0 || h.Overview.VMCount != c.opts.VMsPerHost {
			c.T.Fatalf("%s is not ready, so the costs would say nothing", h.Name)
		}
	}

	for _, h := range c.Hosts {
		if slots := sites.Ask[api.List[api.Slot]](
			h,
			"GET /slots",
			nil,
		).Items; c.opts.SkipsTraining &&
			!slots[0].Measured {
			c.T.Fatalf("%s has no examples for its slots, so the costs would lack them", h.Name)
		}
	}
}

// untrainedHistory holds up the far forecaster, which alone reads three weeks in steps of five minutes.
type untrainedHistory struct {
	*history.Store
	stopping <-chan struct{}
}

// RangeSignals implements agent.Store. The daily totals read whole days.
func (h untrainedHistory) RangeSignals(
	points map[history.Signal][]history.Point, vm string, signals []history.Signal,
	from, to time.Time, step time.Duration,
) error {
	isTraining := step == api.ImportStep && to.Sub(from)/day == 21 && to.Sub(from)%day != 0
	if isTraining && slices.Contains(signals, history.StorageRx) {
		<-h.stopping
		return errors.New("the measurement has ended")
	}

	return h.Store.RangeSignals(points, vm, signals, from, to, step)
}
