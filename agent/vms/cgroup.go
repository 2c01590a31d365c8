package vms

import (
	"cmp"
	"math"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"

	"headroom/agent/host"
)

// maxPID is the highest process ID that Linux allows.
const maxPID = 1 << 22

// findVMCgroups returns the directories of a VM's own cgroup, which also holds its helper
// processes (virtiofsd, swtpm, vhost threads of older kernels). There is one in each
// hierarchy of cgroup version 1. It returns none where the platform makes no such cgroup: one
// that is shared must not count for the VM.
func findVMCgroups(procRoot, cgroupRoot string, pid int, name string) (dirs []string) {
	if pid <= 0 || pid > maxPID {
		return nil
	}
	text, err := os.ReadFile(filepath.Join(procRoot, strconv.Itoa(pid), "cgroup"))
	if err != nil {
		return nil // the process is gone, and the next sample will say so
	}
	for line := range strings.Lines(string(text)) {
		part := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(part) != 3 {
			continue
		}
		own := cutToVMCgroup(part[2], name)
		if own == "" {
			continue
		}
		for _, mount := range []string{strings.TrimPrefix(part[1], "name="), "unified"} {
			dir := filepath.Join(cgroupRoot, mount, own)
			if isDir(dir) {
				dirs = append(dirs, dir)
				break
			}
		}
	}
	return dirs
}

// cutToVMCgroup shortens a process's cgroup path to the part that is named after the VM: own, or as
// libvirt names a scope of systemd-machined or a directory. It returns "" if there is none.
func cutToVMCgroup(p, own string) string {
	for p = path.Clean("/" + p); p != "/"; p = path.Dir(p) {
		name := path.Base(p)
		if name == own || strings.HasPrefix(name, "machine-qemu") && strings.HasSuffix(name, ".scope") || strings.HasSuffix(name, ".libvirt-qemu") {
			return p
		}
	}
	return ""
}

// readCPULimit returns how many cores the VM's own cgroups let it use: libvirt's
// global_quota, vcpu_quota and emulator_quota, or a limit that somebody else set. It
// returns 0 if there is none.
func readCPULimit(vmCgroups []string) float64 {
	limit := math.Inf(1)
	for _, dir := range vmCgroups {
		limit = min(limit, readQuota(dir))
		// With systemd, libvirt has its own cgroups in one below that of systemd.
		if sub := filepath.Join(dir, "libvirt"); isDir(sub) {
			dir = sub
			limit = min(limit, readQuota(dir))
		}
		limit = min(limit, readThreadLimit(dir))
	}
	if math.IsInf(limit, 1) {
		return 0
	}
	return limit
}

// readThreadLimit returns the sum of the limits of the VM's virtual CPUs. An emulated VM
// has no cgroups for them, and all of its threads are in that of the emulator.
func readThreadLimit(dir string) float64 {
	if !isDir(filepath.Join(dir, "vcpu0")) {
		return readQuota(filepath.Join(dir, "emulator"))
	}
	sum := 0.0
	for i := 0; !math.IsInf(sum, 1); i++ {
		vcpu := filepath.Join(dir, "vcpu"+strconv.Itoa(i))
		if !isDir(vcpu) {
			break
		}
		sum += readQuota(vcpu)
	}
	return sum
}

// readQuota returns the quota of one cgroup in cores; +Inf: it has none.
func readQuota(dir string) float64 {
	if cores, limited, err := host.ReadCPUQuota(dir); err == nil && limited {
		return cores
	}
	return math.Inf(1)
}

// readCPUWeight returns the weight of the VM's own cgroup among its siblings, on the scale of cgroup version 2.
// libvirt's shares and Proxmox VE's cpuunits set it. It returns 0 if it is not known.
func readCPUWeight(vmCgroups []string) float64 {
	const weightPerShare = 100.0 / 1024 // the defaults of both versions

	for _, dir := range vmCgroups {
		if weight := cmp.Or(readCount(dir, "cpu.weight"), weightPerShare*readCount(dir, "cpu.shares")); weight > 0 {
			return weight
		}
	}
	return 0
}

// readCount returns the number in a file of a cgroup; 0: there is none.
func readCount(dir, file string) float64 {
	text, err := os.ReadFile(filepath.Join(dir, file))
	if err != nil {
		return 0
	}

	count, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 32)
	if err != nil {
		return 0
	}
	return float64(count)
}

func isDir(path string) bool {
	st, err := os.Stat(path)
	return err == nil && st.IsDir()
}
