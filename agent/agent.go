package agent

import (
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"time"

	"headroom/agent/acceptance"
	"headroom/agent/admission"
	"headroom/agent/advice"
	"headroom/agent/analysis"
	"headroom/agent/api"
	"headroom/agent/capacity"
	"headroom/agent/cluster"
	"headroom/agent/config"
	"headroom/agent/driver"
	"headroom/agent/events"
	"headroom/agent/failure"
	"headroom/agent/health"
	"headroom/agent/history"
	"headroom/agent/host"
	"headroom/agent/maintenance"
	"headroom/agent/migration"
	"headroom/agent/notify"
	"headroom/agent/peers"
	"headroom/agent/power"
	"headroom/agent/recording"
	"headroom/agent/records"
	"headroom/agent/scheduler"
	"headroom/agent/server"
	"headroom/agent/state"
	"headroom/agent/storage"
	"headroom/agent/vms"
	"headroom/mesh"
	"headroom/planner"
)

// Options is what an Agent is made from. Open fills it with the real parts; tests and
// the simulated demo use their own.
type Options struct {
	Config  config.Config  // at the start; Agent.Reload replaces it
	ID      planner.HostID // of this host
	Name    string
	Version string
	// Simulated marks the status as that of a simulated host.
	Simulated bool

	Sampler Sampler
	// SamplerFeatures and Processes are as in vms.Options.
	SamplerFeatures vms.FeatureSampler
	Processes       vms.ProcessReader

	Links   Links // nil: network rates are not known
	Mesh    Mesh  // nil: the host stands alone
	Store   Store
	Journal migration.Journal
	Host    HostReader
	Switch  power.Switch // nil: the host can neither sleep nor wake another
	// Uplinks limit the VMs' network traffic if the configuration gives no limit.
	Uplinks host.Uplinks
	// FindUplinks searches for them again; nil: they are fixed.
	FindUplinks func() (host.Uplinks, error)
	// Listener is the local socket, and ReadOnlyListener the one for users who may only
	// look; nil: there is none.
	Listener, ReadOnlyListener net.Listener
	// MetricsListener serves Prometheus over TCP; nil: there is none.
	MetricsListener net.Listener
	// SerfListener serves Serf's own tools, which must give SerfKey; nil: there is none.
	SerfListener net.Listener
	SerfKey      string
	Random       *rand.Rand
	Logger       *slog.Logger

	// openDriver is set by Open, or by a method that simulates a platform.
	openDriver driver.Open
	// sharesProcess is as in hosts.Options.
	sharesProcess bool
	// recordedPressure is nil except in an assessment.
	recordedPressure *recording.Pressure
	// journalDamage is why Journal is a journal.Damaged; nil: it is intact.
	journalDamage error
	// historyReplaced is set if Open has moved a damaged history aside.
	historyReplaced bool
	// findNetworkSpeed returns that of the host's port in a network; nil: it is not known.
	findNetworkSpeed func(netip.Prefix) float64
	// findPlatformToken is as in mesh.Config.
	findPlatformToken func() string
	// handleOperators admits operators on other machines; nil: none can connect.
	handleOperators func(mesh.OperatorHandler)
}

// Agent is the agent of one host. Make it with New, and run it with Run. No field changes after New.
type Agent struct {
	opts Options

	// What is kept on this host.
	state     *state.Host
	statement *acceptance.Statement // nil: this host needs none
	records   *records.Set
	events    *events.Stream
	admission *admission.Service
	storage   *storage.SpaceWatcher
	analysis  *analysis.Set
	mirror    *history.Mirror // nil: no InfluxDB gets the history

	// What is wrong, and who is told.
	health    *health.Monitor
	announcer *health.Announcer
	notifier  *notify.Notifier

	// The other hosts, and the platform.
	hosts   *cluster.Inventory
	cluster *peers.Cluster
	driver  driver.Driver

	// The services.
	findings    *acceptance.Service
	capacity    *capacity.Service
	failures    *failure.Watcher
	maintenance *maintenance.Service
	advisor     *advice.Advisor
	power       *power.Service
	source      *server.Source

	// The scheduler.
	inbox    *scheduler.Inbox
	poller   *scheduler.Poller
	migrator *scheduler.Migrator
	loop     *scheduler.Loop
}

// New makes an agent. Nothing runs before Run.
//
// Each part is built after those that it is given. Where two parts need each other, the earlier one is completed by its
// method Connect, or gets a function that looks the later one up when it is called.
func New(o Options) (*Agent, error) {
	a := &Agent{opts: o, events: events.NewStream(), inbox: scheduler.NewInbox(), migrator: &scheduler.Migrator{}}
	if err := a.openState(); err != nil {
		return nil, err
	}

	checker, err := a.openHealth()
	if err != nil {
		return nil, err
	}

	if err := a.openAnalysis(); err != nil {
		return nil, err
	}
	a.cluster = a.newCluster()

	describer, err := a.openDriver()
	if err != nil {
		return nil, err
	}

	self := a.describeSelf()
	if err := a.openCapacityAndMaintenance(self, describer); err != nil {
		return nil, err
	}
	if err := a.openPlanningServices(self); err != nil {
		return nil, err
	}

	a.buildScheduler(self, describer)
	a.source = a.newSource(describer)
	a.source.SetReader(api.NewReader(a.Services()))
	a.connectParts(self, checker)
	return a, nil
}

// Reload takes over the settings of next that can change while the agent runs. Call it from one goroutine.
func (a *Agent) Reload(next config.Config) error { return a.state.Reload(next) }

// IsStopExtended reports whether the agent is stopping, and needs more time for a migration that must not be aborted.
func (a *Agent) IsStopExtended() bool { return a.migrator.IsStopExtended() }

// IsAlive reports whether the agent has sampled its VMs within the limit.
func (a *Agent) IsAlive(limit time.Duration) bool { return a.state.IsAlive(limit) }
