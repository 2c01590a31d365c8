package harm

import (
	"context"
	"maps"
	"os"
	"sync/atomic"
	"testing"

	"headroom/tests/lab"
	"headroom/tests/lab/cluster"
	"headroom/tests/lab/faults"
	"headroom/tests/lab/labtest"
	"headroom/tests/testutil/require"
)

// quota is the CPU capacity of each host in cores, whatever else runs on the machine.
const quota = 1.5

// site is a lab of two hosts with shared storage, which a third one serves.
type site struct {
	lab     *lab.Lab
	cluster *cluster.Cluster
	// settings are those of the agents, unless a situation changes them.
	settings map[string]string
	// vms counts the VMs that were created.
	vms atomic.Int32
}

// startSite starts the agents with changes to [faults.AgentSettings].
func startSite(t *testing.T, changes map[string]string) *site {
	require.Release(t)
	require.Available(t, require.Lab, lab.StorageAvailable())

	c := labtest.Start(t, labtest.Options{Hosts: 3, Quota: quota, HasDemands: true})
	s := &site{lab: c.Lab, cluster: c, settings: faults.AgentSettings()}

	if err := s.lab.ShareStorage(t.Context(), s.lab.Host(2)); err != nil {
		t.Fatal(err)
	}

	if err := os.Mkdir(s.vouchedDir(), 0o755); err != nil {
		t.Fatal(err)
	}

	s.settings["planner.max_incoming"] = "4"
	s.settings["planner.max_outgoing"] = "4"
	maps.Copy(s.settings, s.siteSettings())
	maps.Copy(s.settings, changes)
	labtest.StartAgents(t, c, "advise", s.settings)

	return s
}

// restartAgents starts all agents anew, with changes to the site's settings.
func (s *site) restartAgents(ctx context.Context, changes map[string]string) error {
	settings := maps.Clone(s.settings)
	maps.Copy(settings, changes)

	if err := s.cluster.Stop(); err != nil {
		return err
	}

	if err := s.cluster.Configure("advise", settings); err != nil {
		return err
	}

	return s.cluster.Start(ctx)
}

// changeSettings returns a function that calls restartAgents. Its situation must be played alone.
func changeSettings(changes map[string]string) func(context.Context, *play) error {
	return func(ctx context.Context, p *play) error { return p.restartAgents(ctx, changes) }
}

// restartUnderMounts returns a function that starts a host's agent anew, with mounts of its own as
// systemd makes them for a service. Its situation must be played alone.
func restartUnderMounts(host int, commands string) func(context.Context, *play) error {
	return func(ctx context.Context, p *play) error {
		node := p.cluster.Nodes[host]
		if _, err := node.Stop(); err != nil {
			return err
		}

		return node.StartUnder(ctx, "unshare", "--mount", "sh", "-ec", commands+`; exec "$@"`, "sh")
	}
}
