package vms

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// negligibleRSSError is the error of a VM's resident memory below which its cgroup is not read, in MiB.
const negligibleRSSError = 16

// maxRSSError returns by how many MiB the sampled resident memory of a process can be too low. Since Linux 6.2
// each CPU holds back a batch of pages from each of the three counters, and the batch grows with the CPUs.
func maxRSSError(cpus int) float64 {
	const counters = 3
	batch := max(32, 2*cpus)
	return float64(counters*cpus*batch*os.Getpagesize()) / (1 << 20)
}

// readMappedMiB returns the memory that the processes of a VM's cgroup (version 2) have mapped; 0: it is not known.
func readMappedMiB(cgroups []string) (mib float64) {
	for _, dir := range cgroups {
		text, _ := os.ReadFile(filepath.Join(dir, "memory.stat")) // at most one hierarchy has it
		for line := range strings.Lines(string(text)) {
			key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
			if bytes, err := strconv.ParseUint(value, 10, 64); err == nil && (key == "anon" || key == "file_mapped") {
				mib += float64(bytes) / (1 << 20)
			}
		}
	}
	return mib
}

// correctResidentMiB returns a VM's resident memory with the pages that the CPUs hold back. The cgroup only
// corrects it within that error, because it also counts helper processes and leaves out shared pages.
func (v *trackedVM) correctResidentMiB(cpus int) float64 {
	maxError := maxRSSError(cpus)
	if maxError < negligibleRSSError {
		return v.ResidentMiB
	}
	return min(max(v.ResidentMiB, readMappedMiB(v.cgroups)), v.ResidentMiB+maxError)
}
