//go:build !race

package main

import (
	"bufio"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/require"
	"headroom/tests/simcluster"
)

// wantedOutput has a part of the output of each command in the greeting.
var wantedOutput = map[string]string{
	"ui":                                 "/open/",
	"cluster":                            "hv3",
	"explain db1 --at 'yesterday 14:00'": "because of a noisy neighbour: web",
	"history db1 --since 2d":             "PEAK-WAIT",
	"history --since 7d --sort wait":     "Means of 15 VMs",
	"explain web1":                       "Decision: ",
	"report --since 14d":                 "Resizing 1 oversized VM",
	"capacity":                           "LIMITING RESOURCE",
	"drain --on hv2 --dry-run":           "VMs would leave",
}

func TestGreetingsCommandsWorkAfterTheOverloadIsAvoided(t *testing.T) {
	require.Time(t)
	program := filepath.Join(t.TempDir(), "headroom")
	if out, err := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", program, "headroom/cmd/headroom").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	c := simcluster.NewForTest(t, "hv1", "hv2", "hv3")
	credentials, err := startCluster(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("HEADROOM_SOCKET", "")
	t.Setenv("HEADROOM_CREDENTIALS", credentials)
	awaitMigration(t, c)
	commands := regexp.MustCompile(`bin/headroom (.*?) +#`).FindAllStringSubmatch(greeting, -1)
	if len(commands) != len(wantedOutput) {
		t.Fatalf("the greeting has %d commands, and the test %d", len(commands), len(wantedOutput))
	}
	for _, match := range commands {
		args := match[1]
		want, isKnown := wantedOutput[args]
		if out, err := runCommand(t.Context(), program, args); err != nil || !isKnown || !strings.Contains(out, want) {
			t.Errorf("headroom %s: %v; want %q in\n%s", args, err, want, out)
		}
	}
}

// awaitMigration waits until a VM has left the first host, and its destination has recorded the arrival too.
func awaitMigration(t *testing.T, c *simcluster.Cluster) {
	t.Helper()
	for deadline := time.Now().Add(5 * time.Minute); time.Now().Before(deadline); time.Sleep(time.Second) {
		list, _ := c.Hosts[0].Client.Migrations(t.Context(), api.Query{}) // asked again after an error
		i := slices.IndexFunc(list, func(m api.Migration) bool { return m.Outcome == "moved" && m.Purpose == "contention" })
		if i >= 0 && hasArrived(t.Context(), c, list[i].VM) {
			return
		}
	}
	t.Fatal("no VM has left the host that is about to be overloaded")
}

func hasArrived(ctx context.Context, c *simcluster.Cluster, id string) bool {
	return slices.ContainsFunc(c.Hosts[1:], func(h *simcluster.Host) bool {
		vms, _ := h.Client.VMs(ctx) // asked again after an error
		return slices.ContainsFunc(vms, func(vm api.VM) bool { return vm.ID == id && vm.LastMoved != nil && vm.Measured })
	})
}

// runCommand returns the output of a command line. It stops the web UI once that has printed its link.
func runCommand(ctx context.Context, program, args string) (string, error) {
	ctx, stop := context.WithTimeout(ctx, time.Minute)
	defer stop()
	cmd := exec.CommandContext(ctx, "sh", "-c", `exec "$0" 2>&1 `+args, program)
	pipe, err := cmd.StdoutPipe()
	if err != nil {
		return "", err
	}
	if err := cmd.Start(); err != nil {
		return "", err
	}
	var out strings.Builder
	for lines := bufio.NewScanner(pipe); lines.Scan(); {
		fmt.Fprintln(&out, lines.Text())
		if args == "ui" && strings.Contains(lines.Text(), wantedOutput[args]) {
			stop()
			_ = cmd.Wait() // it was killed
			return out.String(), nil
		}
	}
	return out.String(), cmd.Wait()
}
