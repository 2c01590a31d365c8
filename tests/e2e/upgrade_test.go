package e2e

import (
	"errors"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"headroom/cmd/headroom/cli"
	"headroom/tests/lab"
	"headroom/tests/lab/cluster"
	"headroom/tests/lab/labtest"
	"headroom/tests/testutil/require"
)

const refusalOfOldAgent = "older than 0.10.0"

// TestUpgradeFromAnUnsupportedRelease follows the upgrade step for a running cluster of 0.9.0: pause, upgrade all hosts,
// and resume. The workstation and libvirt's hook have the current program from the start.
//
//ci:measured
func TestUpgradeFromAnUnsupportedRelease(t *testing.T) {
	require.Asked(t, require.History)

	release := buildRelease(t, "0.9.0")
	c := requireLab(t)
	h0, h1, h2 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	current := h0.Program

	for _, n := range c.Nodes {
		useProgram(t, n, release)
	}

	createVMs(
		t,
		c,
		0,
		lab.VMOptions{Name: "web", Demand: "constant:0.05"},
		lab.VMOptions{Name: "db", Demand: "constant:0.05"},
	)
	labtest.StartAgents(t, c, "advise", makeQuickSettings(nil))
	waitReady(t, h0.Client, h1.Client, h2.Client)
	awaitAnswer(t, h0, "migrate db h2 --wait")

	if err := c.IssueCredentials(t.Context()); err != nil {
		t.Fatal(err)
	}

	w := workstation{t: t, cluster: c, program: current}
	w.expectRefusal("status --socket " + h0.Socket())
	w.expectRefusal("cluster --credentials " + c.Credentials())

	w.expectOutput("pause --wait --socket "+h1.Socket(), "known to 3 of 3 hosts")

	upgradeAgent(t, h0, current)
	awaitAnswer(t, h0, "status", "paused")
	w.expectRefusal("drain --on h1 --credentials " + c.Credentials())
	w.expectRefusal("maintain --no-reboot --exec false --credentials " + c.Credentials())
	w.expectRefusal("migrate db h0 --socket " + h2.Socket())

	for _, n := range []*cluster.Node{h1, h2} {
		upgradeAgent(t, n, current)
		awaitAnswer(t, n, "status", "paused")
		checkRunsOn(t, c, "web", "h0")
		checkRunsOn(t, c, "db", "h2")
	}

	w.expectOutput("resume --wait --socket "+h0.Socket(), "known to 3 of 3 hosts")
	awaitAnswer(t, h0, "migrations", "db", "moved")
	awaitAnswer(t, h1, "audit", "pause")
	awaitAnswer(t, h0, "migrate web h1 --wait")
	checkRunsOn(t, c, "web", "h1")
}

func upgradeAgent(t *testing.T, n *cluster.Node, program string) {
	t.Helper()

	if _, err := n.Stop(); err != nil {
		t.Fatal(err)
	}

	n.Program = program
	if err := n.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// workstation runs the current program, whichever the agents have.
type workstation struct {
	t       *testing.T
	cluster *cluster.Cluster
	program string
}

func (w workstation) runCommand(command string) (output string, err error) {
	w.t.Helper()

	args := append(
		[]string{"env", "XDG_STATE_HOME=" + w.t.TempDir(), "timeout", "90", w.program},
		strings.Fields(command)...)
	out, err := w.cluster.Nodes[0].Host.Command(w.t.Context(), args...).CombinedOutput()
	w.t.Logf("$ headroom %s\n%s", command, out)

	return string(out), err
}

func (w workstation) expectRefusal(command string) {
	w.t.Helper()

	out, err := w.runCommand(command)
	exit, hasExited := errors.AsType[*exec.ExitError](err)
	isRefused := hasExited && slices.Contains([]int{cli.ExitFailed, cli.ExitConflict}, exit.ExitCode())

	if !isRefused || !strings.Contains(out, refusalOfOldAgent) {
		w.t.Errorf("%s is not refused for the release: %v", command, err)
	}
}

func (w workstation) expectOutput(command, says string) {
	w.t.Helper()

	if out, err := w.runCommand(command); err != nil || !strings.Contains(out, says) {
		w.t.Errorf("%s does not say %q: %v", command, says, err)
	}
}
