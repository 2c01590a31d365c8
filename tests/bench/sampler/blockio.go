package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/link"
	"golang.org/x/sys/unix"

	"headroom/bpf"
)

const (
	blocksInFile = 4096
	blockReads   = 2000 // reads from the disk per round
	failedReads  = 10000
	// failedRounds is how many times more rounds there are with failing requests, which
	// take less time.
	failedRounds = 5
	// programName is the name of the feature's BPF program.
	programName = "count_request"
)

// measureBlockIO measures the feature block-io in two ways. Requests that fail at once
// show what a request costs in total, with and without the feature. Reads from the disk
// show how long the BPF program runs when the CPU caches are cold. A process in its own
// cgroup makes the requests.
func measureBlockIO(ctx context.Context, o options, r *results) error {
	h, err := startTestProcess("work")
	if err != nil {
		return err
	}
	defer func() { _ = h.stop() }()
	controller := "blkio"
	if onlyCgroupV2() {
		controller = "io"
	}
	leave, err := enterCgroup(h, controller, nil)
	if err != nil {
		return err
	}
	defer leave()
	s, err := bpf.Open(bpf.Options{})
	if err != nil {
		return err
	}
	defer s.Close()
	if err := s.SetTargets([]bpf.Target{{ID: "vm", PID: h.pid()}}); err != nil {
		return err
	}
	if err := measureFailingIO(ctx, o, r, s, h); err != nil {
		return err
	}
	return measureSingleIO(ctx, o, r, s, h)
}

// measureFailingIO measures the CPU time of a failing request, with and without the
// feature.
func measureFailingIO(ctx context.Context, o options, r *results, s *bpf.Sampler, h *testProcess) error {
	read := func() (float64, error) {
		d, err := h.command(fmt.Sprintf("fail %d", failedReads))
		return float64(d), err
	}
	var shares series
	hooked := func() (float64, error) {
		if err := s.Enable(bpf.FeatureBlockIO); err != nil {
			return 0, err
		}
		ns, err := read()
		io, seen := s.BlockIO("vm")
		shares = append(shares, 100*float64(io.Read.Ops)/failedReads)
		return ns, errors.Join(err, seen, s.Disable(bpf.FeatureBlockIO))
	}
	empty := func() (float64, error) {
		e, err := attachEmptyProgram()
		if err != nil {
			return 0, err
		}
		ns, err := read()
		return ns, errors.Join(err, e.close())
	}
	got, err := takeTurns(ctx, failedRounds*o.rounds, method{"none", read}, method{"again", read}, method{"empty", empty}, method{"hook", hooked})
	if err != nil {
		return err
	}
	none := got["none"]
	r.startSection("Cost of the feature block-io",
		"CPU time of one block request that fails at once, and how much longer it takes with a BPF program attached to its completion.")
	r.addRow("", "request without the feature", "ns", none)
	r.addRow("", "difference between two measurements without it (noise)", "ns more", got["again"].minus(none))
	r.addRow("", "with a BPF program that does nothing", "ns more", got["empty"].minus(none))
	r.addRow("io_ns_per_io", "with the feature block-io", "ns more", got["hook"].minus(none))
	r.addRow("", "share of the requests that the feature counted", "%", shares)
	return nil
}

// measureSingleIO reads single blocks from the disk. The time of such a request varies
// by more than the BPF program takes, so the kernel's own statistics of the program are
// used. They include the time to read the clock twice, which the program that does
// nothing shows.
func measureSingleIO(ctx context.Context, o options, r *results, s *bpf.Sampler, h *testProcess) error {
	dir, err := os.MkdirTemp("/var/tmp", "headroom-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	file := filepath.Join(dir, "disk")
	if err := fillFile(file); err != nil {
		return err
	}
	if err := s.Enable(bpf.FeatureBlockIO); err != nil {
		return err
	}
	hook, err := findProgram(programName)
	if err != nil {
		return err
	}
	defer hook.Close()
	empty, err := attachEmptyProgram()
	if err != nil {
		return err
	}
	defer empty.close()
	stats, err := ebpf.EnableStats(uint32(unix.BPF_STATS_RUN_TIME))
	if err != nil {
		return fmt.Errorf("kernel's statistics of BPF programs: %w", err)
	}
	defer stats.Close()
	var shares, floor series
	got, err := takeTurns(ctx, o.rounds, method{"hook", func() (float64, error) {
		before, err := s.BlockIO("vm")
		if err != nil {
			return 0, err
		}
		since, sinceEmpty := countRuns(hook), countRuns(empty.program)
		if _, err := h.command(fmt.Sprintf("read %s %d", file, blockReads)); err != nil {
			return 0, err
		}
		after, err := s.BlockIO("vm")
		if err != nil {
			return 0, err
		}
		shares = append(shares, 100*float64(after.Read.Ops-before.Read.Ops)/blockReads)
		ns, err := since()
		if err != nil {
			return 0, err
		}
		least, err := sinceEmpty()
		floor = append(floor, least)
		return ns, err
	}})
	if err != nil {
		return err
	}
	r.startSection("Run time of the feature block-io", "Time that the BPF program runs for one read from the disk, as the kernel measures it; "+
		"the CPU caches are cold, and the kernel's measurement is included.")
	r.addRow("", "BPF program of the feature block-io", "ns", got["hook"])
	r.addRow("", "BPF program that does nothing", "ns", floor)
	r.addRow("", "share of the reads that the feature counted", "%", shares)
	return nil
}

// emptyProgram is a BPF program that does nothing, attached to the completion of
// requests.
type emptyProgram struct {
	program *ebpf.Program
	hook    link.Link
}

func attachEmptyProgram() (*emptyProgram, error) {
	p, err := ebpf.NewProgram(&ebpf.ProgramSpec{
		Name: "empty", Type: ebpf.Tracing, AttachType: ebpf.AttachTraceRawTp, AttachTo: "block_rq_complete",
		Instructions: asm.Instructions{asm.Mov.Imm(asm.R0, 0), asm.Return()}, License: "GPL",
	})
	if err != nil {
		return nil, fmt.Errorf("load an empty hook: %w", err)
	}
	l, err := link.AttachTracing(link.TracingOptions{Program: p})
	if err != nil {
		return nil, errors.Join(err, p.Close())
	}
	return &emptyProgram{p, l}, nil
}

func (e *emptyProgram) close() error { return errors.Join(e.hook.Close(), e.program.Close()) }

// countRuns starts to count a program's runs. The returned function returns their mean
// time in ns.
func countRuns(p *ebpf.Program) (since func() (float64, error)) {
	before, failed := p.Stats()
	return func() (float64, error) {
		after, err := p.Stats()
		if err = errors.Join(failed, err); err != nil {
			return 0, err
		}
		if after.RunCount == before.RunCount {
			return 0, errors.New("the hook never ran")
		}
		return float64(after.Runtime-before.Runtime) / float64(after.RunCount-before.RunCount), nil
	}
}

// findProgram returns the loaded BPF program of that name.
func findProgram(name string) (p *ebpf.Program, err error) {
	for id := ebpf.ProgramID(0); ; {
		if id, err = ebpf.ProgramGetNextID(id); err != nil {
			return nil, fmt.Errorf("no program %s: %w", name, err)
		}
		if p, err = ebpf.NewProgramFromID(id); err != nil {
			continue // unloaded in the meantime
		}
		if info, err := p.Info(); err == nil && strings.HasPrefix(info.Name, name) {
			return p, nil
		}
		_ = p.Close()
	}
}

func fillFile(file string) error {
	f, err := os.Create(file)
	if err != nil {
		return err
	}
	_, err = f.Write(make([]byte, blocksInFile*blockSize))
	return errors.Join(err, f.Sync(), f.Close())
}
