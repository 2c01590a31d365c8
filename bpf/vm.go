package bpf

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// maxHelpers limits the helper processes of one VM.
	maxHelpers = 16
	// maxCgroupDirs limits the directories that are searched for helper processes.
	maxCgroupDirs = 64
)

// vm is a target and its state.
type vm struct {
	target Target
	// processes contains the VM's own process first, then its helper processes.
	processes []*process
	// exitedHelpers contains the counters of helper processes that have exited. Without
	// them the VM's counters would fall.
	exitedHelpers totals
	// hasExcessHelpers is set if the cgroup has more than maxHelpers other processes.
	hasExcessHelpers bool
	seen             bool
	since            time.Duration
	// lastSample is the latest valid sample. It is used again while no process has
	// changed.
	lastSample Sample
	// index is the VM's index in the arrays that the features' BPF programs use. It is
	// -1 until assignIndexes.
	index int
}

func newVM(t Target) *vm {
	v := &vm{target: t, index: -1, processes: []*process{{pid: t.PID, pidfd: -1, goneReason: "the VM has no process"}}}
	if t.PID > 0 {
		v.processes[0] = openProcess(t.PID)
	}
	return v
}

func (v *vm) close() {
	for _, p := range v.processes {
		p.close()
	}
}

// isUnchanged reports whether lastSample is still valid, except for its time and the
// memory.
func (v *vm) isUnchanged() bool {
	if !v.lastSample.Valid {
		return false
	}
	for _, p := range v.processes {
		if !p.unchanged {
			return false
		}
	}
	return true
}

// updateHelpers finds the helper processes in the VM's cgroup. It skips the processes
// in taken, which belong to another VM, and adds those that it finds.
func (v *vm) updateHelpers(taken map[int]bool) {
	v.lastSample = Sample{}
	var pids []int
	if v.target.CgroupPath != "" && v.processes[0].goneReason == "" {
		pids = cgroupProcesses(v.target.CgroupPath, taken)
	}
	v.hasExcessHelpers = len(pids) > maxHelpers
	pids = pids[:min(len(pids), maxHelpers)]
	for _, pid := range pids {
		taken[pid] = true
	}
	kept := v.processes[:1]
	for _, p := range v.processes[1:] {
		if i := slices.Index(pids, p.pid); i >= 0 && p.goneReason == "" {
			pids = slices.Delete(pids, i, i+1)
			kept = append(kept, p)
			continue
		}
		v.exitedHelpers.addProcess(&p.counters)
		p.close()
	}
	for _, pid := range pids {
		if p := openProcess(pid); p.goneReason == "" {
			kept = append(kept, p)
		}
	}
	v.processes = kept
}

// cgroupProcesses returns the processes in and below a cgroup, without those in taken.
// It stops at one more than maxHelpers. If the cgroup cannot be read, there are none.
func cgroupProcesses(root string, taken map[int]bool) []int {
	var pids []int
	dirs := 0
	_ = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return nil
		}
		if dirs++; dirs > maxCgroupDirs {
			return filepath.SkipAll
		}
		text, err := os.ReadFile(filepath.Join(path, "cgroup.procs"))
		if err != nil {
			return nil
		}
		for field := range strings.FieldsSeq(string(text)) {
			pid, err := strconv.Atoi(field)
			if err == nil && pid > 0 && !taken[pid] && !slices.Contains(pids, pid) && len(pids) <= maxHelpers {
				pids = append(pids, pid)
			}
		}
		return nil
	})
	return pids
}
