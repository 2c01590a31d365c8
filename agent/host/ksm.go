package host

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
)

// maxProcesses limits the processes whose memory is added up. With more, KSM seems to save less than it does.
const maxProcesses = 20_000

// readMergedMemory returns what KSM saves, in MiB; 0 if the kernel has no KSM.
func (r *Reader) readMergedMemory() (float64, error) {
	dir := filepath.Join(r.sys, "kernel/mm/ksm")
	run, err := readFile(filepath.Join(dir, "run"))
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	text, err := readFile(filepath.Join(dir, "pages_sharing"))
	if err != nil {
		return 0, err
	}
	pages, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 40)
	if err != nil {
		return 0, fmt.Errorf("pages_sharing of KSM: %w", err)
	}
	if pages == 0 || strings.TrimSpace(string(run)) == "1" {
		return convertPagesToMiB(pages), nil
	}
	// ksmtuned stops KSM while memory is free. Merged pages then stay merged, but the counter also
	// keeps those that were changed since, and those of VMs that have left.
	shared, err := r.measureSharedMemory()
	return min(convertPagesToMiB(pages), shared), err
}

// measureSharedMemory returns by how many MiB the anonymous memory of all processes exceeds that of the
// machine. Besides what KSM has merged, that is the little which processes share after a fork.
func (r *Reader) measureSharedMemory() (float64, error) {
	proc, err := procfs.NewFS(r.proc)
	if err != nil {
		return 0, err
	}
	machine, err := r.readMeminfo()
	if err != nil {
		return 0, err
	}
	if machine.AnonPagesBytes == nil {
		return 0, errors.New("meminfo lacks AnonPages")
	}
	processes, err := proc.AllProcs()
	if err != nil {
		return 0, err
	}
	var pages uint64
	for _, process := range processes[:min(len(processes), maxProcesses)] {
		if memory, err := process.Statm(); err == nil && memory.Resident > memory.Shared { // else it has ended
			pages += memory.Resident - memory.Shared // Shared is what files and shared memory back
		}
	}
	return max(0, convertPagesToMiB(pages)-float64(*machine.AnonPagesBytes)/(1<<20)), nil
}

func convertPagesToMiB(pages uint64) float64 {
	return float64(pages) * float64(os.Getpagesize()) / (1 << 20)
}
