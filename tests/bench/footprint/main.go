// Command footprint measures what an agent costs its host on real libvirt, including the work that it causes in
// libvirtd and QEMU. `make bench-footprint` runs it, as root. pair.go and windows.go have the schedules, and page.go the figures.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"strconv"

	"headroom/tests/bench/runner"
)

var (
	program          = flag.String("bin", "bin/headroom", "the `program` to measure")
	referenceProgram = flag.String("reference", "", "the `program` of release "+string(reference)+"; default: build it from the git history")
	largeHostVMs     = flag.Int("vms", 100, "`number` of VMs on the largest host")
	pairVMs          = flag.Int("release-vms", 30, "`number` of VMs on each host of the part release")
	rounds           = flag.Int("rounds", 3, "`number` of windows for each observer of the parts idle and active")
)

// result is that of one part.
type result struct {
	Pair   *pairResult  `json:",omitempty"`
	Hosts  []hostResult `json:",omitempty"`
	Memory []memory     `json:",omitempty"` // the smaller host first
}

// memory is the part of what TestFootprint in tests/safety/lifecycle measures that the page shows.
type memory struct {
	VMs          int
	LiveHeapMiB  float64 `json:"live_heap_mib"`
	PeakRSSMiB   float64 `json:"peak_rss_mib"`
	CPUPercent   float64 `json:"cpu_percent"`
	DiskMB       float64 `json:"disk_mb"`
	WrittenGBDay float64 `json:"written_gb_day"`
}

var (
	parts   = []string{"release", "idle", "active", "heap"}
	results = runner.Cases[result]{MayRepeat: func(*result) bool { return true }}
)

func main() {
	results.DefineFlags()
	runner.Main(runner.Benchmark[figures]{
		Name: "footprint", Title: "What an agent costs its host", Summary: summary,
		Parts: parts, KeepsResults: true, Measure: measureParts,
	})
}

func measureParts(ctx context.Context, run *runner.Run) (figures, error) {
	if *largeHostVMs < 1 || *pairVMs < 1 || *rounds < 1 {
		return figures{}, errors.New("-vms, -release-vms and -rounds must be at least 1")
	}
	if err := results.Load(run.Page); err != nil {
		return figures{}, err
	}

	for _, part := range parts {
		if !results.IsDue(part) {
			continue
		}
		run.MeasurePart(ctx, part, func() error {
			measured, err := measurePart(ctx, part)
			if err != nil {
				return err
			}
			return results.Add(part, measured)
		})
	}

	run.LacksSections = len(results.ByName()) < len(parts)
	return showResults(run.Page, results.ByName()), results.EndRun()
}

func measurePart(ctx context.Context, part string) (measured result, err error) {
	sizes, turns := []int{*largeHostVMs, *largeHostVMs / 10, 0}, idleTurns
	switch part {
	case "heap":
		return measureMemory(ctx)
	case "release":
		err = withSite(ctx, []int{*pairVMs, *pairVMs}, false, func(s *site) (err error) {
			measured.Pair, err = s.playPair(ctx)
			return err
		})
		return measured, err
	case "active":
		sizes, turns = []int{*largeHostVMs, 0}, activeTurns
	}

	err = withSite(ctx, sizes, part == "active", func(s *site) (err error) {
		measured.Hosts, err = s.playRounds(ctx, turns)
		return err
	})
	return measured, err
}

// measureMemory measures two sizes, which show what a further VM costs.
func measureMemory(ctx context.Context) (measured result, err error) {
	for _, vms := range []int{*largeHostVMs, 3 * *largeHostVMs} {
		used, err := runFootprintTest(ctx, vms)
		if err != nil {
			return measured, err
		}
		measured.Memory = append(measured.Memory, used)
	}
	return measured, nil
}

// runFootprintTest runs a test, because only tests have virtual time.
func runFootprintTest(ctx context.Context, vms int) (memory, error) {
	used := memory{VMs: vms}

	dir, err := os.MkdirTemp("", "footprint")
	if err != nil {
		return used, err
	}
	defer os.RemoveAll(dir)

	file := filepath.Join(dir, "footprint.json")
	_, err = runProgram(ctx, "env", "HEADROOM_REQUIRE=release", "go", "test", "./tests/safety/lifecycle",
		"-timeout=0", "-run=^TestFootprint$", "-vms", strconv.Itoa(vms), "-footprint", file)
	if err != nil {
		return used, err
	}

	encoded, err := os.ReadFile(file)
	if err != nil {
		return used, err
	}

	err = json.Unmarshal(encoded, &used)

	return used, err
}
