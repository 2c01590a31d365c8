package e2e

import (
	"slices"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/cluster"
	"headroom/tests/lab"
)

// ageProcessesScript adds two days to a host's uptime, because a VM counts with its full size on its first day.
const ageProcessesScript = `awk '{ printf "%d %d\n", $1 + 2*86400, $2 }' /proc/uptime >/run/uptime
chmod 644 /run/uptime
mount --bind /run/uptime /proc/uptime`

// Each host has 4,000 MiB, and nearly empty VMs of over 4,000 MiB together. The planner has its default settings.
func TestOvercommittedHostIsRelieved(t *testing.T) {
	c := newSmallHosts(t, 0.5, 4000, 4000)
	createVMs(t, c, 1,
		lab.VMOptions{Name: "idle1", Demand: "constant:0.01", Memory: 1400},
		lab.VMOptions{Name: "idle2", Demand: "constant:0.01", Memory: 2700})
	createVMs(t, c, 0,
		lab.VMOptions{Name: "idle3", Demand: "constant:0.01", Memory: 2100},
		lab.VMOptions{Name: "busy1", Demand: "constant:0.33", Memory: 1024},
		lab.VMOptions{Name: "busy2", Demand: "constant:0.33", Memory: 1024})

	for i := range c.Nodes {
		if _, err := c.Lab.Host(i).Exec(t.Context(), "sh", "-ec", ageProcessesScript); err != nil {
			t.Fatal(err)
		}
	}
	startAgents(t, c, "auto", cluster.StorageSettings())

	source := c.Nodes[0]
	defer func() {
		for _, command := range [][]string{{"cluster"}, {"vms", "-v"}, {"plan", "-v"}} {
			t.Log(source.Headroom(t.Context(), command...))
		}
	}()
	waitFor(t, 4*time.Minute, "a busy VM has left", func() bool {
		list, _ := source.Client.Migrations(t.Context(), api.Query{Limit: 10})
		return slices.ContainsFunc(list, func(m api.Migration) bool { return m.Outcome == "moved" && m.To == "h1" && m.VMName != "idle3" })
	})
}
