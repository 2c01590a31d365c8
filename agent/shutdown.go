package agent

import (
	"headroom/agent/internal/cluster/cephstate"
	"headroom/agent/internal/maintenance/shutdown"
	"headroom/agent/internal/power/machine"
)

// newShutdownJudge needs the driver. A simulated host serves no storage.
func (a *Agent) newShutdownJudge() *shutdown.Judge {
	options := shutdown.Options{
		View: a.currentView, HostInfo: a.hostInfo, ListLivePeers: a.hosts.ListLivePeers, Mesh: a.opts.Mesh, OwnAdmission: a.findAdmission,
		IdentifyHost: cephstate.IdentifyThisHost, ProbeCeph: cephstate.Probe, ListTasks: a.driver.ListTasks,
	}
	if provider, ok := a.driver.(cephstate.Provider); ok && provider.CephSource() != nil {
		options.CephSources = append(options.CephSources, provider.CephSource())
	}
	if host, isReal := a.opts.Switch.(*machine.Machine); isReal {
		options.ListServers = host.ListStorageServers
		options.CephSources = append(options.CephSources, cephstate.NewKeySource())
	}
	return shutdown.New(options)
}
