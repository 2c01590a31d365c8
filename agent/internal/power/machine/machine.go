// Package machine is the power.Switch of a real host.
//
// The agent has no right to switch its host off. It writes a request into its folder in /run, which makes systemd run
// [Machine.PowerOff] as root. That trusts the request only for the time of the alarm clock, and checks all else itself.
package machine

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Machine is this host.
type Machine struct {
	// Root is where /proc, /sys and /run are; empty: in /.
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

var duties = []duty{
	{"runs a VM that headroom does not know", []string{"qemu-system", "qemu-kvm", "firecracker", "cloud-hyperviso", "VBoxHeadless", "crosvm"}},
	{"runs a container", []string{"lxc-start", "libvirt_lxc", "containerd-shim", "conmon", "systemd-nspawn"}},
	{"serves storage over NFS", []string{"nfsd", "ganesha.nfsd"}},
	{"is a part of Ceph", []string{"ceph-osd", "ceph-mon", "ceph-mds", "ceph-mgr", "radosgw"}},
	{"serves storage over Gluster", []string{"glusterfsd"}},
	{"has disks of DRBD", []string{"drbd_w_", "drbd_s_", "drbd_r_"}},
	{"serves storage over iSCSI", []string{"iscsi_np", "tgtd", "iscsi-scstd"}},
	{"serves storage over SMB", []string{"smbd", "ksmbd"}},
	{"serves storage", []string{"nbd-server", "mfschunkserver", "beegfs-storage", "minio"}},
}

// WhyStaysOn names a guest or a server of storage that runs here; empty: there is none. The processes of some VMs do
// not count.
func (m *Machine) WhyStaysOn(vmPIDs []int) string {
	entries, err := os.ReadDir(m.findPath("proc"))
	if err != nil {
		return "its processes cannot be listed: " + err.Error()
	}
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil || slices.Contains(vmPIDs, pid) {
			continue
		}
		name := strings.TrimSpace(m.readOfProcess(pid, "comm"))
		if what := m.findDuty(pid, name); what != "" {
			return fmt.Sprintf("it %s (process %d, %q)", what, pid, name)
		}
	}
	if groups, _ := filepath.Glob(m.findPath("sys/fs/cgroup/lxc.payload.*")); len(groups) > 0 { // the pattern is valid
		return fmt.Sprintf("it runs a container (%q)", filepath.Base(groups[0]))
	}
	if ports, _ := os.ReadDir(m.findPath("sys/kernel/config/nvmet/ports")); len(ports) > 0 {
		return "it serves storage over NVMe"
	}
	return ""
}

// readOfProcess returns nothing for a process that has ended meanwhile.
func (m *Machine) readOfProcess(pid int, file string) string {
	text, _ := os.ReadFile(m.findPath(fmt.Sprintf("proc/%d/%s", pid, file)))
	return string(text)
}

func (m *Machine) findDuty(pid int, name string) string {
	switch name {
	case "kvm": // Proxmox VE's name of QEMU, and that of a kernel thread
		if m.readOfProcess(pid, "cmdline") != "" {
			return duties[0].what
		}
	case "nfsdcld": // it comes with the package, also where nothing is served
		return ""
	}
	for _, d := range duties {
		hasName := slices.ContainsFunc(d.prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
		// Under Xen a QEMU only serves a domain, also dom0. The agent knows the domains from libvirt.
		if hasName && !strings.Contains(m.readOfProcess(pid, "cmdline"), "\x00-xen-domid\x00") {
			return d.what
		}
	}
	return ""
}
