package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"syscall"
	"time"

	"headroom/agent/api"
	"headroom/agent/driver"
	"headroom/tests/bench/report"
	"headroom/tests/proxmox"
	"headroom/tests/testutil"
)

const referenceRelease = "0.10.0"

const costMethod = "The real program reads 16 nodes and 1,500 guests of version 9, with a month of statistics, over HTTPS, and reaches each node. " +
	"The mock shares the machine. It delays each reply with a VM's statistics by 128 ms, as a trial node did. " +
	"All runs are within one half hour: after its end, all statistics have a new row, and a run costs as much as the first. " +
	"Release " + referenceRelease + " keeps nothing, so its one report is the divisor of both ratios."

var largeCluster = proxmox.Standalone{Nodes: 16, Guests: 1500, Version: 9, HasLatency: true}

const (
	repeatTime = 5 * time.Minute
	// rowTime is the step of the statistics, and costTime is enough for all runs.
	rowTime, costTime = 30 * time.Minute, 8 * time.Minute
)

type cost struct {
	Seconds    float64 `json:"seconds"`
	CPUSeconds float64 `json:"cpu_seconds"`
	PeakMiB    int64   `json:"peak_mib"`
}

type costFigures struct {
	Costs         map[string]cost `json:"costs,omitempty"` // by run
	FirstRatio    float64         `json:"first_assessment_ratio,omitempty"`
	RepeatedRatio float64         `json:"repeated_assessment_ratio,omitempty"`
}

// The runs from which the ratios follow.
const (
	firstRun     = "report"
	referenceRun = "report of " + referenceRelease
	repeatedRun  = "report, five minutes later"
)

func measureCosts(ctx context.Context, page *report.Page, bin string) (out costFigures, _ error) {
	dir, err := os.MkdirTemp("", "assess")
	if err != nil {
		return out, err
	}
	defer os.RemoveAll(dir)

	reference, err := testutil.BuildRelease(ctx, referenceRelease, dir)
	if err != nil {
		return out, err
	}

	server, err := largeCluster.Serve(dir)
	if err != nil {
		return out, err
	}
	defer server.Close()

	began := time.Now()
	if nextRow := began.Truncate(rowTime).Add(rowTime); nextRow.Sub(began) < costTime {
		began = nextRow
	}

	out.Costs = map[string]cost{}
	table := "| run | seconds | CPU seconds | peak memory (MiB) |\n| --- | --: | --: | --: |\n"

	for _, run := range []struct {
		name, program, command string
		notBefore              time.Time
	}{
		{firstRun, bin, "report", began},
		{"capacity, after it", bin, "capacity", began},
		{referenceRun, reference, "report", began},
		{repeatedRun, bin, "report", began.Add(repeatTime)},
	} {
		driver.Sleep(ctx, time.Until(run.notBefore))

		cmd := exec.CommandContext(ctx, run.program, run.command, "--json", "--proxmox", server.URL,
			"--proxmox-ca", filepath.Join(dir, "pve-root-ca.pem"), "--proxmox-token-file", filepath.Join(dir, "token"))
		cmd.Env = []string{"XDG_CACHE_HOME=" + dir} // without GOGC

		c, err := measureCommand(cmd)
		if err != nil {
			return out, fmt.Errorf("%s: %w", run.name, err)
		}

		out.Costs[run.name] = c
		table += fmt.Sprintf("| %s | %.1f | %.1f | %d |\n", run.name, c.Seconds, c.CPUSeconds, c.PeakMiB)
	}

	page.ShowSection("Cost", costMethod, table)

	findRatio := func(run string) float64 {
		return math.Round(1000*out.Costs[run].Seconds/out.Costs[referenceRun].Seconds) / 1000
	}
	out.FirstRatio, out.RepeatedRatio = findRatio(firstRun), findRatio(repeatedRun)

	return out, nil
}

// measureCommand fails unless the answer is complete.
func measureCommand(cmd *exec.Cmd) (cost, error) {
	cmd.Stderr = os.Stderr
	began := time.Now()
	text, err := cmd.Output()
	if err != nil {
		return cost{}, err
	}
	state := cmd.ProcessState
	const precision = 100 * time.Millisecond
	out := cost{
		Seconds:    time.Since(began).Round(precision).Seconds(),
		CPUSeconds: (state.UserTime() + state.SystemTime()).Round(precision).Seconds(),
	}
	out.PeakMiB = int64(state.SysUsage().(*syscall.Rusage).Maxrss) >> 10
	var answer struct{ Agentless api.AssessFindings }
	if err := json.Unmarshal(text, &answer); err != nil {
		return out, err
	}
	if count := answer.Agentless.VMs + answer.Agentless.Containers; count != largeCluster.Guests || cutShort.Match(text) {
		return out, fmt.Errorf("the answer is incomplete: it has %d guests and %q", count, cutShort.Find(text))
	}
	return out, nil
}

var cutShort = regexp.MustCompile(`"(timed_out|plan_problem|problem)":|truncated": ?true`)
