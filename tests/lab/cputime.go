package lab

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// cpuTime returns the CPU time of all living threads of a process.
func cpuTime(pid int) (time.Duration, error) {
	files, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
	if err != nil {
		return 0, err
	}
	var sum time.Duration
	for _, f := range files {
		text, err := os.ReadFile(f)
		if err != nil {
			continue // the thread has ended
		}
		used, _, _ := strings.Cut(string(text), " ")
		ns, err := strconv.ParseInt(used, 10, 64)
		if err != nil {
			return 0, fmt.Errorf("%s: %w", f, err)
		}
		sum += time.Duration(ns)
	}
	if sum == 0 {
		return 0, fmt.Errorf("process %d has no CPU time: it has ended, or the kernel does not support schedstat", pid)
	}
	return sum, nil
}

// ReadCPUTime returns the CPU time that the QEMU of a VM has used.
func (h *Host) ReadCPUTime(vm string) (time.Duration, error) {
	pid, err := h.VMPID(vm)
	if err != nil {
		return 0, err
	}
	return cpuTime(pid)
}
