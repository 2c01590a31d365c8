package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"headroom/bpf"
)

const (
	accuracyRounds = 3
	accuracyTime   = 5 * time.Second
	accuracyWindow = 100 * time.Millisecond
	sumsTime       = 3 * time.Second
)

// measureAccuracy lets two threads compete for one CPU. Each of them always wants to
// run, so its CPU time and its run-queue wait add up to the elapsed time.
func measureAccuracy(ctx context.Context, _ options, r *results) error {
	h, err := startTestProcess("work")
	if err != nil {
		return err
	}
	defer func() { _ = h.stop() }()
	competitor, err := startTestProcess("work")
	if err != nil {
		return err
	}
	defer func() { _ = competitor.stop() }()
	s, err := bpf.Open(bpf.Options{})
	if err != nil {
		return err
	}
	defer s.Close()
	if err := s.SetTargets([]bpf.Target{{ID: "vm", PID: h.pid()}}); err != nil {
		return err
	}
	var sds, means series
	for range accuracyRounds {
		errs, err := measureContention(ctx, s, h, competitor)
		if err != nil {
			return err
		}
		mean, sd := meanAndDeviation(errs)
		sds, means = append(sds, sd), append(means, mean)
	}
	r.startSection("Accuracy",
		"Two threads compete for one CPU, so the CPU time and the run-queue wait of each must add up to the elapsed time; zero is exact.")
	r.addRow("accuracy_sd_percent", "error of the sum over 100 ms: standard deviation", "%", sds)
	r.addRow("", "error of the sum over 100 ms: mean", "%", means)
	if err := compareSums(r, s, h, competitor, "contended"); err != nil {
		return err
	}
	leave, err := setCPUQuota(h, 30)
	if err != nil {
		return err
	}
	defer leave()
	return compareSums(r, s, h, competitor, "contended and with a cgroup quota of 0.3 CPUs")
}

// measureContention returns the error of each interval, in percent.
func measureContention(ctx context.Context, s *bpf.Sampler, hs ...*testProcess) ([]float64, error) {
	var g errgroup.Group
	for _, h := range hs {
		g.Go(func() error {
			_, err := h.command(fmt.Sprintf("spin %d", (accuracyTime + time.Second).Milliseconds()))
			return err
		})
	}
	tick := time.NewTicker(accuracyWindow)
	defer tick.Stop()
	var list []bpf.Sample
	var errs []float64
	var last bpf.Sample
	windows := int(accuracyTime / accuracyWindow)
	for i := 0; i < windows+3; i++ { // skip the first ones, when the threads may not have started
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-tick.C:
		}
		var err error
		if list, err = s.Sample(list); err != nil {
			return nil, err
		}
		now := list[0]
		if !now.Valid {
			return nil, fmt.Errorf("the spinning process: %s", now.Reason)
		}
		if i > 2 {
			done := now.VCPU - last.VCPU + now.VCPUWait - last.VCPUWait
			errs = append(errs, 100*(float64(done)/float64(now.At-last.At)-1))
		}
		last = now
	}
	return errs, g.Wait()
}

func meanAndDeviation(v []float64) (mean, sd float64) {
	for _, x := range v {
		mean += x
	}
	mean /= float64(len(v))
	for _, x := range v {
		sd += (x - mean) * (x - mean)
	}
	return mean, math.Sqrt(sd / float64(len(v)-1))
}

// compareSums lets both processes use the CPU for 3 s. It compares the totals of the
// sampler with those of /proc.
func compareSums(r *results, s *bpf.Sampler, h, competitor *testProcess, how string) error {
	before, cpu0, wait0, err := readAtRest(s, h)
	if err != nil {
		return err
	}
	var g errgroup.Group
	for _, p := range []*testProcess{h, competitor} {
		g.Go(func() error {
			_, err := p.command(fmt.Sprintf("spin %d", sumsTime.Milliseconds()))
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	after, cpu1, wait1, err := readAtRest(s, h)
	if err != nil {
		return err
	}
	cpu := 100 * math.Abs(float64(after.CPU()-before.CPU())/float64(cpu1-cpu0)-1)
	wait := 100 * math.Abs(float64(after.Wait-before.Wait)/float64(wait1-wait0)-1)
	r.addRow("", "CPU time compared with /proc over 3 s, "+how, "% off", series{cpu})
	r.addRow("", "run-queue wait compared with /proc over 3 s, "+how, "% off", series{wait})
	return nil
}

// readAtRest reads an idle process with the sampler and from /proc. It repeats this
// until /proc shows the same before and after.
func readAtRest(s *bpf.Sampler, h *testProcess) (sample bpf.Sample, cpu, wait time.Duration, err error) {
	for range 1000 {
		c0, w0, err := procfsTotals(h.pid())
		if err != nil {
			return sample, 0, 0, err
		}
		list, err := s.Sample(nil)
		if err != nil {
			return sample, 0, 0, err
		}
		c1, w1, err := procfsTotals(h.pid())
		if err != nil {
			return sample, 0, 0, err
		}
		if c0 == c1 && w0 == w1 {
			return list[0], c1, w1, nil
		}
	}
	return sample, 0, 0, fmt.Errorf("process %d never rests", h.pid())
}

func procfsTotals(pid int) (cpu, wait time.Duration, err error) {
	files, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
	if err != nil {
		return 0, 0, err
	}
	for _, f := range files {
		text, err := os.ReadFile(f)
		if err != nil {
			return 0, 0, err
		}
		var c, w int64
		if _, err := fmt.Sscan(string(text), &c, &w); err != nil {
			return 0, 0, fmt.Errorf("%s: %w", f, err)
		}
		cpu, wait = cpu+time.Duration(c), wait+time.Duration(w)
	}
	return cpu, wait, nil
}
