package e2e

import (
	"fmt"
	"strings"
	"testing"

	"headroom/tests/lab"
)

// TestStatementOnUnmarkedGuests runs the command that the refusal advises.
//
//ci:commands
func TestStatementOnUnmarkedGuests(t *testing.T) {
	c := requireQuickCluster(t, nil)
	home, other := c.Nodes[0], c.Nodes[1]
	createVMs(t, c, 0, lab.VMOptions{Name: "web", Demand: "constant:0.05"})
	waitReady(t, home.Client, other.Client)
	awaitAnswer(t, home, "doctor web", "may move")

	awaitAnswer(t, home, "accept --unmarked --remove", "No guest migrates")
	out, err := home.Headroom(t.Context(), "migrate", "web", other.Host.Name())
	if err == nil || !strings.Contains(fmt.Sprint(out, err), "`headroom accept --unmarked`") {
		t.Fatalf("without the statement: %s, %v", out, err)
	}

	awaitAnswer(t, home, "accept --unmarked", "may migrate")
	awaitAnswer(t, home, "migrate web --wait "+other.Host.Name(), "runs on")
	checkRunsOn(t, c, "web", other.Host.Name())
}
