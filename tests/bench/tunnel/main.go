// Command tunnel measures the door between hosts: how fast VMs are copied through the
// agents' connection, beside QEMU's own, how long it takes to let a host in and to shut one
// out, and what a hostile host achieves. It has four parts:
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
	"os/signal"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"headroom/tests/bench/report"
)

type options struct {
	rounds         int
	lab, only, doc string
}

// results collects what the parts measure.
type results struct {
	page    *report.Page
	figures map[string]float64 // of the last line, by name
}

const pageSummary = "What it costs that VMs migrate through the agents' own encrypted connection, and how fast a host joins a cluster and is shut out."

func main() {
	var o options
	flag.IntVar(&o.rounds, "rounds", 5, "number of copies in each way")
	flag.StringVar(&o.lab, "lab", "", "shell command that times migrations in the lab and prints a JSON line at the end")
	flag.StringVar(&o.only, "only", "", "measure only one part (copy, cluster, hostile or lab) and write no page")
	flag.StringVar(&o.doc, "doc", "", "write the results to this Markdown page")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, o); err != nil {
		fmt.Fprintln(os.Stderr, "tunnel:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) error {
	r := &results{page: report.NewPage("The tunnel", pageSummary, "make bench-tunnel"), figures: map[string]float64{}}
	var errs error
	for _, part := range []struct {
		name string
		run  func(context.Context, options, *results) error
	}{{"copy", measureCopies}, {"cluster", measureCluster}, {"hostile", countAttempts}, {"lab", measureLab}} {
		if o.only != "" && o.only != part.name {
			continue
		}
		if err := part.run(ctx, o, r); err != nil {
			errs = errors.Join(errs, fmt.Errorf("%s: %w", part.name, err))
		}
	}
	if o.doc != "" && o.only == "" && errs == nil {
		errs = r.page.WriteFile(o.doc)
	}
	return errors.Join(errs, json.NewEncoder(os.Stdout).Encode(r.figures))
}

// countAttempts runs the hostile host.
func countAttempts(ctx context.Context, _ options, r *results) error {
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
	r.page.ShowSection("A hostile host", "It has a valid certificate and the gossip key, and tries every kind of attack in tests/hostile against an agent on a simulated hypervisor.",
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
	r.page.ShowSection("A small VM", "Median time of a whole migration between two libvirt hosts, headroom through the tunnel divided by `virsh migrate` over plain TCP.",
		fmt.Sprintf("| headroom / virsh |\n| --: |\n| %.2f |\n", ratio))
	return nil
}

// median returns the middle value, or the mean of the two in the middle.
func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	n := len(sorted)
	return (sorted[(n-1)/2] + sorted[n/2]) / 2
}

// spread formats the median with the least and the greatest value.
func spread(values []float64, format string) string {
	return fmt.Sprintf(format+" ("+format+" to "+format+")", median(values), slices.Min(values), slices.Max(values))
}
