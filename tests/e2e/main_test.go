package e2e

import (
	"context"
	"maps"
	"sync"
	"testing"
	"time"

	"headroom/tests/lab"
	"headroom/tests/lab/cluster"
	"headroom/tests/lab/labtest"
	"headroom/tests/testutil/require"
)

// quota is the CPU capacity of each host in cores. With it, three hosts and their agents
// fit on two cores.
const quota = 0.8

func TestMain(m *testing.M) { labtest.Main(m) }

// startSharedCluster returns the cluster of all tests.
var startSharedCluster = sync.OnceValues(func() (*cluster.Cluster, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()

	return labtest.Up(ctx, labtest.Options{Hosts: 3, Quota: quota, HasDemands: true})
})

// requireLab returns the cluster without agents, or skips the test. Agents and VMs are removed at the
// end of the test.
func requireLab(t testing.TB) *cluster.Cluster {
	t.Helper()
	require.Time(t)
	require.Available(t, require.Lab, lab.Available())

	c, err := startSharedCluster()
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() {
		if t.Failed() {
			showLogs(t, c)
			showGuests(t, c.Lab)
		}
		if err := c.Stop(); err != nil {
			t.Error(err)
		}
		destroyAll(t, c.Lab)
		if err := c.RemoveData(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// requireCluster is requireLab with new agents in the given mode.
func requireCluster(t testing.TB, mode string, extra map[string]string) *cluster.Cluster {
	t.Helper()
	c := requireLab(t)
	labtest.StartAgents(t, c, mode, extra)
	return c
}

// makeQuickSettings returns settings with which agents are ready some seconds after their start, for tests
// that do not depend on how good the forecasts are.
func makeQuickSettings(extra map[string]string) map[string]string {
	settings := map[string]string{"forecast.warmup": "5", "mesh.stable_after": `"1s"`}
	maps.Copy(settings, extra)
	return settings
}

// requireQuickCluster is requireCluster with quick agents that only advise.
func requireQuickCluster(t testing.TB, extra map[string]string) *cluster.Cluster {
	t.Helper()
	return requireCluster(t, "advise", makeQuickSettings(extra))
}

// startAfterBoot starts quick agents when all VMs of the test have booted. However long that took, no boot
// passes for a VM's demand, as it would with so short a warm-up.
func startAfterBoot(t testing.TB, c *cluster.Cluster, mode string, extra map[string]string) {
	t.Helper()
	settings := makeQuickSettings(extra)
	settings["forecast.boot_time"] = `"0s"`
	labtest.StartAgents(t, c, mode, settings)
}

func destroyAll(t testing.TB, l *lab.Lab) {
	t.Helper()
	vms, err := l.VMs()
	if err != nil {
		t.Error(err)
	}
	for _, vm := range vms {
		if err := l.DestroyVM(context.Background(), vm.Name); err != nil {
			t.Error(err)
		}
	}
}

func showGuests(t testing.TB, l *lab.Lab) {
	vms, err := l.VMs()
	if err != nil {
		t.Log(err)
	}
	for _, vm := range vms {
		t.Logf("%s: %s", vm.Name, l.Diagnose(context.Background(), vm.Name))
	}
}

func showLogs(t testing.TB, c *cluster.Cluster) {
	labtest.ShowLogs(t, c)

	for _, n := range c.Nodes {
		for _, command := range []string{"status", "vms", "members", "decisions", "offers", "migrations"} {
			// Fails if the test has killed the agent.
			if out, err := n.Headroom(context.Background(), command); err == nil {
				t.Logf("headroom %s on %s:\n%s", command, n.Host.Name(), out)
			}
		}
	}
}

// waitFor polls until fn returns true, and fails the test after limit.
func waitFor(t testing.TB, limit time.Duration, what string, fn func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for !fn() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			t.Fatalf("after %v this is still not true: %s", limit, what)
		}
	}
}

// createVMs creates VMs on a host.
func createVMs(t testing.TB, c *cluster.Cluster, host int, vms ...lab.VMOptions) {
	t.Helper()
	for _, o := range vms {
		if _, err := c.Lab.CreateVM(t.Context(), c.Lab.Host(host), o); err != nil {
			t.Fatal(err)
		}
	}
}
