//go:build !race

package main

import (
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/proxmox"
)

// TestGuideDrainsBesideHAsBalancer follows "Reboot one node" in docs/guide/proxmox-update.md.
func TestGuideDrainsBesideHAsBalancer(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", t.TempDir())

	const remedy = "ha-manager crm-command node-maintenance enable pve1"
	proxmox.RunBalancedCluster(t, func(client *api.Client, setMaintenance func(string, bool)) {
		expect := func(command string, wantCode int, texts ...string) {
			t.Helper()
			output, code := runAsOperator(client, command)
			t.Logf("$ headroom %s\n%s", command, output)

			for _, text := range texts {
				if code != wantCode || !strings.Contains(output, text) {
					t.Errorf("headroom %s: exit code %d, want %d and %q", command, code, wantCode, text)
				}
			}
		}

		for _, command := range []string{"mode auto", "plan", "explain web"} {
			expect(command, 0, "HA's balancer is on: headroom leaves load balancing")
		}
		expect("explain db", 0, "headroom does not migrate db by itself")
		expect("doctor db", 0, "is not migrated automatically: HA's balancer")
		expect("maintain --dry-run", 5, "enable HA's maintenance mode with --before")
		expect("drain --on pve1 --dry-run", 0, "HA's balancer may refill", remedy)

		expect("drain --on pve1 --wait --leave-to-ha", 0, "Warning: HA's balancer may refill", "do not reboot pve1", remedy)
		setMaintenance("pve1", true)
		expect("drain --on pve1 --wait", 0, "waiting up to a minute", "pve1 may be rebooted")

		// Without the maintenance mode, the balancer refills the node.
		setMaintenance("pve1", false)
		time.Sleep(15 * time.Second)
		expect("drain --on pve1 --wait", 5, "do not reboot pve1", remedy)
		time.Sleep(time.Minute)
		expect("drain --on pve1 --dry-run", 5, "it has arrived during the drain", remedy)
		expect("drain --on pve1 --wait --leave-to-ha", 0, "HA's maintenance mode would move db")

		setMaintenance("pve1", true)
		expect("drain --on pve1 --wait", 0, "pve1 may be rebooted")
	})
}
