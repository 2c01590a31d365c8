package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/lab"
	"headroom/tests/lab/cluster"
	"headroom/tests/lab/labtest"
	"headroom/tests/testutil/require"
)

// TestCapacity follows docs/guide/capacity.md and maintenance.md: it places a VM, asks about the loss of a host, empties one
// and brings its VMs back, and reserves cores for which a VM must leave.
//
//ci:measured
func TestCapacity(t *testing.T) {
	c := requireLab(t)
	home, other := c.Nodes[0], c.Nodes[1]
	createVMs(t, c, 0, lab.VMOptions{Name: "web", Demand: "constant:0.15"}, lab.VMOptions{Name: "db", Demand: "constant:0.05"})
	createVMs(t, c, 1, lab.VMOptions{Name: "mail", Demand: "constant:0.05"})
	labtest.StartAgents(t, c, "auto", makeQuickSettings(nil))
	waitReady(t, home.Client, other.Client, c.Nodes[2].Client)

	awaitAnswer(t, other, "place --like db --anti-affinity mail", "Start the VM on h2", "or h0", "not h1: must not share a host with mail")
	awaitAnswer(t, other, "place wiki --like db --reserve", "Start wiki on h2", "Its slot is held until")
	awaitAnswer(t, home, "reserve", "wiki h2 a new VM")
	createVMs(t, c, 2, lab.VMOptions{Name: "wiki", Demand: "constant:0.03"})
	awaitAnswer(t, home, "reserve", "Nothing is reserved")
	awaitAnswer(t, home, "slots", "WORST-CASE", "small")

	awaitAnswer(t, home, "capacity --check", "h0 2 yes", "h1 1 yes", "h2 1 yes")
	awaitAnswer(t, other, "rules add mail host h1", "h1")
	awaitAnswer(t, home, "capacity", "h1 1 no", "Without h1, mail fits on no host")

	awaitAnswer(t, home, "drain --dry-run --for 2h", "2 of 2 VMs would leave")
	awaitAnswer(t, home, "drain --at +2m --wait --timeout 90s", "drained and empty")
	if left := vmsOn(t, c, 0); len(left) > 0 {
		t.Fatalf("the drained host still runs %v", left)
	}
	awaitAnswer(t, home, "undrain --return", "returned")
	checkRunsOn(t, c, "web", "h0")
	checkRunsOn(t, c, "db", "h0")

	awaitAnswer(t, home, "reserve closing --vm db --cores 0.74 --from +10m --for 12h", "closing h0 VM db")
	waitFor(t, 2*time.Minute, "a VM leaves before the closing", func() bool {
		list, err := home.Client.Migrations(t.Context(), api.Query{Limit: 1})
		return err == nil && len(list) == 1 && list[0].Cause == "planner" && list[0].Outcome == "moved"
	})
	if left := vmsOn(t, c, 0); len(left) != 1 {
		t.Errorf("h0 runs %v, want one of its two VMs", left)
	}
	awaitAnswer(t, home, "audit", "reserve", "closing")
}

// awaitAnswer repeats a command until it succeeds and says all these words. Runs of white space count as one.
func awaitAnswer(t *testing.T, n *cluster.Node, command string, says ...string) {
	t.Helper()
	last := ""
	defer func() { t.Logf("%s$ headroom %s\n%s", n.Host.Name(), command, last) }()
	waitFor(t, 90*time.Second, command+" says "+strings.Join(says, " and "), func() bool {
		out, err := n.Headroom(t.Context(), strings.Fields(command)...)
		if last = out; err != nil {
			last += err.Error()
			return false
		}
		text := strings.Join(strings.Fields(out), " ")
		for _, words := range says {
			if !strings.Contains(text, words) {
				return false
			}
		}
		return true
	})
}

// TestUpgradePlaybook runs the playbook without its upgrade and reboot, which would hit this machine.
// Each VM leaves and comes back. With a VM that cannot leave, the playbook stops before it drains.
//
//ci:measured
func TestUpgradePlaybook(t *testing.T) {
	require.Asked(t, require.Ansible)
	c := requireLab(t)
	createVMs(t, c, 0, lab.VMOptions{Name: "web", Demand: "constant:0.05"})
	createVMs(t, c, 1, lab.VMOptions{Name: "db", Demand: "constant:0.05"})
	startAfterBoot(t, c, "advise", nil)
	waitReady(t, c.Nodes[0].Client, c.Nodes[1].Client, c.Nodes[2].Client)
	inventory := writeInventory(t, c)
	runPlaybook := func() (string, error) {
		cmd := exec.CommandContext(t.Context(), "ansible-playbook", "-i", inventory, "../../packaging/ansible/upgrade.yml",
			"-e", "ansible_become=false headroom_upgrade=false headroom_reboot=false")
		cmd.Env = append(cmd.Environ(), "LC_ALL=C.UTF-8", "ANSIBLE_HOME="+t.TempDir())
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	if out, err := runPlaybook(); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	for i, vm := range []string{"web", "db"} {
		awaitAnswer(t, c.Nodes[i], "migrations", vm, "moved")
		checkRunsOn(t, c, vm, c.Nodes[i].Host.Name())
	}
	awaitAnswer(t, c.Nodes[0], "drain --at +72h", "cancels")
	if out, err := runPlaybook(); err == nil || !strings.Contains(out, "has a planned drain") {
		t.Errorf("with a planned drain: %v:\n%s", err, out)
	}
	awaitAnswer(t, c.Nodes[0], "undrain", "accepts VMs")
	awaitAnswer(t, c.Nodes[0], "rules add web host h0", "h0")
	awaitAnswer(t, c.Nodes[1], "capacity", "Without h0, web fits on no host")
	if out, err := runPlaybook(); err == nil || !strings.Contains(out, "do not fit elsewhere") || strings.Contains(out, "Move the VMs away") {
		t.Errorf("with a VM that cannot leave: %v:\n%s", err, out)
	}
}

// writeInventory returns Ansible's inventory of the lab. Each host's Python runs inside that host.
func writeInventory(t *testing.T, c *cluster.Cluster) string {
	t.Helper()
	dir, hosts := t.TempDir(), "[hypervisors]\n"
	for _, n := range c.Nodes {
		python := filepath.Join(dir, n.Host.Name())
		inside := "'" + strings.Join(n.Host.Command(t.Context(), "/usr/bin/python3").Args, "' '") + "'"
		script := fmt.Sprintf("#!/bin/sh\nPATH=%s:$PATH HEADROOM_SOCKET=%s exec %s \"$@\"\n", filepath.Dir(n.Program), n.Socket(), inside)
		if err := os.WriteFile(python, []byte(script), 0o700); err != nil {
			t.Fatal(err)
		}
		hosts += n.Host.Name() + " ansible_connection=local ansible_python_interpreter=" + python + "\n"
	}
	inventory := filepath.Join(dir, "inventory")
	if err := os.WriteFile(inventory, []byte(hosts), 0o600); err != nil {
		t.Fatal(err)
	}
	return inventory
}
