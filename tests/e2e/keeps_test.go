package e2e

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/lab"
	"headroom/tests/lab/cluster"
	"headroom/tests/testutil/require"
)

// TestVMLosesNothing moves a VM with a private network, checkpoints, and a console whose viewer is
// asleep. tests/safety/harm has many more such cases.
//
//ci:commands
func TestVMLosesNothing(t *testing.T) {
	require.Available(t, require.Lab, lab.StorageAvailable())
	const password = "q7/Zk2+x"
	c := requireLab(t)
	if err := c.Lab.ShareStorage(t.Context(), c.Lab.Host(2)); err != nil {
		t.Fatal(err)
	}
	from, to := c.Nodes[0], c.Nodes[1]
	console := strings.Replace(lab.SPICEConsole, "autoport", "passwd='"+password+"' autoport", 1)
	createVMs(t, c, 0, lab.VMOptions{Name: "backed", Demand: "constant:0.02", Change: strings.NewReplacer("</devices>", console+"</devices>")})
	startAfterBoot(t, c, "advise", nil)
	for _, n := range []*cluster.Node{from, to} {
		runShell(t, n, "ip link add private up type bridge")
		t.Cleanup(func() { runShell(t, n, "ip link del private; virsh -q undefine backed --checkpoints-metadata || true") })
	}
	runShell(t, from, fmt.Sprintf(`qemu-img create -f qcow2 %[1]s 16M
		virsh attach-disk backed %[1]s vdb --subdriver qcow2 --targetbus virtio --live --config
		virsh attach-interface backed bridge private --model virtio --live --config
		virsh checkpoint-create-as backed monday`, lab.SharedImages+"/backed.qcow2"))
	waitFor(t, time.Minute, "doctor says why the VM stays", func() bool {
		out, err := from.Headroom(t.Context(), "doctor", "backed")
		return err != nil && strings.Contains(out, "has no uplink")
	})

	runShell(t, from, `virsh metadata backed urn:headroom:1 --key headroom --live --config --set '<vm><policy private-networks="leave"/></vm>'`)
	viewer, err := from.Host.OpenConsole(t.Context(), "backed", password)
	if err != nil {
		t.Fatal(err)
	}
	defer viewer.Close()
	waitFor(t, 2*time.Minute, "the migration begins", func() bool {
		_, err := from.Client.Migrate(t.Context(), "backed", api.MigrateRequest{To: "h1"})
		return err == nil
	})
	waitFor(t, 2*time.Minute, "the VM runs on h1", func() bool {
		state, err := to.Host.Virsh(t.Context(), "domstate", "backed")
		return err == nil && strings.TrimSpace(state) == "running"
	})
	if state, err := from.Host.Virsh(t.Context(), "domstate", "backed"); err != nil || strings.TrimSpace(state) != "paused" {
		t.Errorf("the VM has waited until libvirt gave the viewer up: at its source it is %q, %v", state, err)
	}

	waitFor(t, time.Minute, "the checkpoint has arrived", func() bool {
		list, err := to.Host.Virsh(t.Context(), "checkpoint-list", "backed", "--name")
		return err == nil && strings.Contains(list, "monday")
	})
	runShell(t, to, `echo '<domainbackup><incremental>monday</incremental></domainbackup>' > /run/backup.xml
		virsh backup-begin backed /run/backup.xml`)
	waitFor(t, time.Minute, "the source has ended the migration", func() bool {
		m, ok := latestMigration(t, from)
		return ok && m.Ended != nil && m.Outcome == "moved"
	})
	for _, n := range c.Nodes {
		if log, err := os.ReadFile(n.Log()); err != nil || strings.Contains(string(log), password) {
			t.Errorf("the log of %s has the console's password, or cannot be read: %v", n.Host.Name(), err)
		}
	}
}

// runShell runs commands on a host until one fails.
func runShell(t *testing.T, n *cluster.Node, commands string) {
	t.Helper()
	if _, err := n.Host.Exec(context.WithoutCancel(t.Context()), "sh", "-ec", commands); err != nil {
		t.Fatal(err)
	}
}
