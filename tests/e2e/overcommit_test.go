package e2e

import (
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/lab"
	"headroom/tests/lab/cluster"
	"headroom/tests/lab/labtest"
	"headroom/tests/lab/wire"
)

// ageProcessesScript adds two days to a host's uptime, because a VM counts with its full size on its first day.
const ageProcessesScript = `awk '{ printf "%d %d\n", $1 + 2*86400, $2 }' /proc/uptime >/run/uptime
chmod 644 /run/uptime
mount --bind /run/uptime /proc/uptime`

func ageProcesses(t *testing.T, c *cluster.Cluster) {
	for i := range c.Nodes {
		if _, err := c.Lab.Host(i).Exec(t.Context(), "sh", "-ec", ageProcessesScript); err != nil {
			t.Fatal(err)
		}
	}
}

// Each host has 4,000 MiB, and nearly empty VMs. The operator has allocated 121 % on h0, so a busy VM may raise h1
// from 103 to 128 %. The planner has its default settings.
//
//ci:measured
func TestOvercommittedHostIsRelieved(t *testing.T) {
	c := newSmallHosts(t, 0.5, 4000, 4000)
	createVMs(t, c, 1,
		lab.VMOptions{Name: "idle1", Demand: "constant:0.01", Memory: 1400},
		lab.VMOptions{Name: "idle2", Demand: "constant:0.01", Memory: 2700})
	createVMs(t, c, 0,
		lab.VMOptions{Name: "idle3", Demand: "constant:0.01", Memory: 2800},
		lab.VMOptions{Name: "busy1", Demand: "constant:0.33", Memory: 1024},
		lab.VMOptions{Name: "busy2", Demand: "constant:0.33", Memory: 1024})

	ageProcesses(t, c)
	labtest.StartAgents(t, c, "auto", cluster.StorageSettings())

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

// h1 has allocated 1,900 of its 3,000 MiB, so its guest can never run out. h0 has allocated 3,030, and lacks only CPU.
//
//ci:measured
func TestReliefKillsNoGuestOfAHostThatFitted(t *testing.T) {
	filled := strings.NewReplacer("<os>", "<memoryBacking><allocation mode='immediate'/></memoryBacking><os>")
	pinned := strings.NewReplacer("<os>", "<metadata><h:vm xmlns:h='urn:headroom:1'><h:policy pin='here'/></h:vm></metadata><os>")

	c := newSmallHosts(t, 0.4, 3000, 3000)
	createVMs(t, c, 1, lab.VMOptions{Name: "db", Demand: "constant:0.01", Memory: 1900, Address: "192.0.2.11", TakesLoads: true})
	createVMs(t, c, 0,
		lab.VMOptions{Name: "idle", Demand: "constant:0.01", Memory: 430},
		lab.VMOptions{Name: "busy1", Demand: "constant:0.25", Memory: 1300, Change: filled},
		lab.VMOptions{Name: "busy2", Demand: "constant:0.25", Memory: 1300, Change: pinned})
	ageProcesses(t, c)
	labtest.StartAgents(t, c, "auto", cluster.StorageSettings())

	source := c.Nodes[0]
	defer func() {
		for _, command := range [][]string{{"health"}, {"status"}, {"plan", "-v"}, {"migrations"}} {
			t.Log(source.Headroom(t.Context(), command...))
		}
	}()
	awaitEndOfRelief(t, c)

	db, err := c.Lab.VM("db")
	if err != nil {
		t.Fatal(err)
	}
	const growthTime = 58 * time.Second // for 1,740 MiB, which is within the guest's size
	err = c.Lab.StartLoad(t.Context(), db, wire.Load{Operation: wire.GrowMemory, From: 30, To: 30, Hold: growthTime, IsTimed: true})
	if err != nil {
		t.Fatal(err)
	}

	waitFor(t, 5*time.Minute, "db has filled its memory", func() bool {
		for _, name := range []string{"db", "busy1", "busy2"} {
			if hosts, err := c.Lab.HostsRunning(name); err == nil && len(hosts) == 0 {
				t.Fatalf("the kernel has killed %s", name)
			}
		}

		list, _ := c.Nodes[1].Client.VMs(t.Context())
		return slices.ContainsFunc(list, func(vm api.VM) bool { return vm.Name == "db" && vm.RSSMiB != nil && *vm.RSSMiB > 1750 })
	})
}

// awaitEndOfRelief returns once busy1 has left h0, or no host has taken it for some rounds.
func awaitEndOfRelief(t *testing.T, c *cluster.Cluster) {
	const patience = 20 * time.Second

	unstuckAt := time.Now()
	waitFor(t, 4*time.Minute, "busy1 has left h0, or is stuck there", func() bool {
		plan, _ := c.Nodes[0].Headroom(t.Context(), "plan")
		if !strings.Contains(plan, "busy1 should leave") {
			unstuckAt = time.Now()
		}

		hosts, _ := c.Lab.HostsRunning("busy1")
		hasLeft := len(hosts) == 1 && hosts[0] != c.Lab.Host(0)
		return hasLeft || time.Since(unstuckAt) > patience
	})
}
