// Command tunnel measures the connection between hosts: how fast VMs are copied through the
// agents' connection, compared with QEMU's own, how long it takes to add a host and to revoke one,
// and what a hostile host achieves. It has four parts:
//
//   - copy: QEMU sends the memory of a paused VM to another QEMU, in four ways
//   - cluster: hosts join with an invitation, and one is revoked
//   - hostile: the test in tests/hostile
//   - lab: migrations of a small VM with headroom and with virsh, by tests/bench/faults
//
// The command prints the tables and, as the last line, one JSON object. A figure that was not
// measured is missing there. With -doc it writes tests/bench/results/tunnel.md.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"headroom/tests/bench/report"
	"headroom/tests/bench/runner"
)

type options struct {
	rounds int
	lab    string
}

// results collects what the parts measure.
type results struct {
	page    *report.Page
	figures map[string]float64 // of the last line, by name
}

const pageSummary = "The cost of migrating VMs through the agents' encrypted connection, and how quickly a host joins a cluster or is revoked."

func main() {
	var o options
	flag.IntVar(&o.rounds, "rounds", 5, "number of copies in each way")
	flag.StringVar(&o.lab, "lab", "", "shell command that times migrations in the lab and prints a JSON line at the end")
	runner.Main(runner.Benchmark[map[string]float64]{Name: "tunnel", Title: "The tunnel", Summary: pageSummary,
		Parts: []string{"copy", "cluster", "hostile", "lab"}, Measure: o.measureParts})
}

func (o *options) measureParts(ctx context.Context, run *runner.Run) (map[string]float64, error) {
	r := &results{page: run.Page, figures: map[string]float64{}}
	run.MeasurePart(ctx, "copy", func() error { return measureCopies(ctx, *o, r) })
	run.MeasurePart(ctx, "cluster", func() error { return measureCluster(ctx, r) })
	run.MeasurePart(ctx, "hostile", func() error { return countAttempts(ctx, r) })
	run.MeasurePart(ctx, "lab", func() error { return measureLab(ctx, *o, r) })
	return r.figures, nil
}

// countAttempts runs the hostile host.
func countAttempts(ctx context.Context, r *results) error {
	out, err := exec.CommandContext(ctx, "go", "test", "-count=1", "-v", "./tests/hostile").CombinedOutput()
	found := regexp.MustCompile(`hostile attempts: (\d+), successes: (\d+)`).FindSubmatch(out)
	if found == nil {
		return fmt.Errorf("the test did not end: %w: %s", err, out)
	}
	for i, name := range []string{"hostile_attempts", "hostile_successes"} {
		if r.figures[name], err = strconv.ParseFloat(string(found[1+i]), 64); err != nil {
			return err
		}
	}
	r.page.ShowSection("A hostile host",
		"It has a valid certificate and the gossip key, and tries every kind of attack in tests/hostile against an agent on a simulated hypervisor.",
		fmt.Sprintf("| kinds of attempt | successes |\n| --: | --: |\n| %s | %s |\n", found[1], found[2]))
	return nil
}

// measureLab times migrations between real libvirt hosts.
func measureLab(ctx context.Context, o options, r *results) error {
	if o.lab == "" {
		return nil
	}
	cmd := exec.CommandContext(ctx, "sh", "-c", o.lab)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return err
	}
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	var figures map[string]float64
	if err := json.Unmarshal([]byte(lines[len(lines)-1]), &figures); err != nil {
		return fmt.Errorf("last line of %q: %w", o.lab, err)
	}
	ratio, ok := figures["migrate_time_ratio"]
	if !ok {
		return errors.New("no migrate_time_ratio was measured")
	}
	r.figures["migrate_time_ratio"] = ratio
	r.page.ShowSection("A small VM",
		"Median time of a whole migration between two libvirt hosts, headroom through the tunnel divided by `virsh migrate` over plain TCP.",
		fmt.Sprintf("| headroom / virsh |\n| --: |\n| %.2f |\n", ratio))
	return nil
}

// spread formats the median with the least and the greatest value.
func spread(values []float64, format string) string {
	return fmt.Sprintf(format+" ("+format+" to "+format+")", report.MedianOrZero(values), slices.Min(values), slices.Max(values))
}
