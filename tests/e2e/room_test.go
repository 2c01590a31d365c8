package e2e

import (
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/cluster"
	"headroom/tests/lab"
)

// TestRoom follows docs/guide/room.md: it places a VM, asks about the loss of a host, empties one
// and brings its VMs back, and reserves cores for which a VM must leave.
func TestRoom(t *testing.T) {
	c := requireCluster(t, "auto", map[string]string{"forecast.warmup": "5", "mesh.stable_after": `"1s"`})
	home, other := c.Nodes[0], c.Nodes[1]
	createVMs(t, c, 0, lab.VMOptions{Name: "web", Demand: "constant:0.15"}, lab.VMOptions{Name: "db", Demand: "constant:0.05"})
	createVMs(t, c, 1, lab.VMOptions{Name: "mail", Demand: "constant:0.05"})
	waitReady(t, home.Client, other.Client, c.Nodes[2].Client)

	awaitAnswer(t, other, "place --like db --anti-affinity mail", "Start the VM on h2", "or h0", "not h1: must not share a host with mail")
	awaitAnswer(t, other, "place wiki --like db --reserve", "Start wiki on h2", "Its slot is held until")
	awaitAnswer(t, home, "reserve", "wiki h2 a new VM")
	createVMs(t, c, 2, lab.VMOptions{Name: "wiki", Demand: "constant:0.03"})
	awaitAnswer(t, home, "reserve", "Nothing is reserved")
	awaitAnswer(t, home, "slots", "CAREFUL", "small")

	awaitAnswer(t, home, "capacity --check", "h0 2 yes", "h1 1 yes", "h2 1 yes")
	awaitAnswer(t, other, "rules add mail host h1", "h1")
	awaitAnswer(t, home, "capacity", "h1 1 no", "Without h1, mail has no place")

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
