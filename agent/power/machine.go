package power

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"headroom/agent/host"
	"headroom/agent/work"
)

// logindTime is how long logind may take to answer.
const logindTime = 25 * time.Second

// Machine is this host.
type Machine struct {
	// Root is where /proc, /sys, /run and /usr are; empty: in /.
	Root string
	// Bind is the IP address and port of its gossip.
	Bind string
}

func (m *Machine) findPath(path string) string { return filepath.Join("/", m.Root, path) }

// BootID differs after each boot. It is empty if it cannot be read.
func (m *Machine) BootID() string {
	id, _ := os.ReadFile(m.findPath("proc/sys/kernel/random/boot_id"))
	return string(bytes.TrimSpace(id))
}

// duty is a reason to stay on, with the beginnings of the names of its processes and kernel threads.
type duty struct {
	what     string
	prefixes []string
}

// The kernel cuts a name to 15 bytes.
var duties = []duty{
	{"runs a container", []string{"lxc-start", "libvirt_lxc", "containerd-shim", "conmon", "systemd-nspawn"}},
	{"is a member of a cluster that needs a quorum", []string{"corosync", "pacemakerd", "dlm_controld", "mmfsd", "o2hb"}},
}

// WhyStaysOn names a guest or a server of storage that runs here, or an inhibitor; empty: there is none. The processes
// of some VMs do not count.
func (m *Machine) WhyStaysOn(vmPIDs []int) string {
	running, err := host.ListProcesses(m.findPath(""))
	if err != nil {
		return "its processes cannot be listed: " + err.Error()
	}
	for _, process := range running {
		if slices.Contains(vmPIDs, process.PID) || len(vmPIDs) > 0 && servesXenDomain(process) {
			continue
		}
		if what := m.findDuty(process); what != "" {
			return fmt.Sprintf("it %s (process %d, %q)", what, process.PID, process.Name)
		}
	}
	if device := m.findXenBackend(); device != "" && len(vmPIDs) == 0 {
		return fmt.Sprintf("it serves a Xen domain (device %q): see `xl list`", device)
	}
	if groups, _ := filepath.Glob(m.findPath("sys/fs/cgroup/lxc.payload.*")); len(groups) > 0 { // the pattern is valid
		return fmt.Sprintf("it runs a container (%q)", filepath.Base(groups[0]))
	}
	if host.HasNVMeTarget(m.findPath("")) {
		return "it " + host.ServerNVMe.Describe()
	}
	if m.isInhibited() {
		return "a program has inhibited the shutdown: see `systemd-inhibit --list`"
	}
	return ""
}

// ListStorageServers returns the storage servers of this host.
func (m *Machine) ListStorageServers() ([]host.StorageServer, error) {
	return host.ListStorageServers(m.findPath(""))
}

// ListVMProcesses returns the processes of all VMs of this host.
func (m *Machine) ListVMProcesses() ([]host.VMProcess, error) {
	return host.ListVMProcesses(m.findPath(""))
}

// isInhibited asks logind whether a program blocks the shutdown. Without logind there is no answer, and no inhibitor.
func (m *Machine) isInhibited() bool {
	ctx, cancel := context.WithTimeout(context.Background(), logindTime)
	defer cancel()
	var blocked strings.Builder
	cmd := work.Command(ctx, []string{m.findPath("usr/bin/busctl"), "get-property", "org.freedesktop.login1",
		"/org/freedesktop/login1", "org.freedesktop.login1.Manager", "BlockInhibited"})
	cmd.Stdout = &blocked
	_, err := work.RunProgram(cmd)
	return err == nil && strings.Contains(blocked.String(), "shutdown")
}

func (m *Machine) hasProcess(name string) bool {
	running, _ := host.ListProcesses(m.findPath("")) // the caller has just listed them
	return slices.ContainsFunc(running, func(p host.Process) bool { return p.Name == name })
}

func (m *Machine) findDuty(process host.Process) string {
	if process.RunsVM() {
		return "runs a VM that headroom does not know"
	}
	name := process.Name
	isCorosync := name == "corosync" || name == "corosync-qdevic"
	if isCorosync && m.hasProcess("pmxcfs") { // under Proxmox VE the driver counts the votes
		return ""
	}
	if kind := host.ClassifyServer(name); kind != "" {
		return kind.Describe()
	}
	for _, d := range duties {
		if slices.ContainsFunc(d.prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
			return d.what
		}
	}
	return ""
}
