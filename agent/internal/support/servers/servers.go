// Package servers finds the storage servers that run on this host. It reads only world-readable files, and contacts no server.
package servers

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Kind names a protocol or a product for an operator.
type Kind string

// The kinds that callers tell apart.
const (
	// Ceph is an OSD, a monitor or a metadata server.
	Ceph Kind = "Ceph"
	// CephAuxiliary is a daemon that guests' disks do not depend on during a reboot.
	CephAuxiliary Kind = "Ceph's manager or gateway"
	NVMe          Kind = "NVMe"
)

// prefixes begin the names of processes and kernel threads, which the kernel cuts to 15 bytes.
var prefixes = map[Kind][]string{
	Ceph:          {"ceph-osd", "ceph-mon", "ceph-mds"},
	CephAuxiliary: {"ceph-mgr", "radosgw"},
	"NFS":         {"nfsd", "ganesha.nfsd"},
	"Gluster":     {"glusterfsd"},
	"DRBD":        {"drbd_w_", "drbd_s_", "drbd_r_"},
	"iSCSI":       {"iscsi_np", "tgtd", "iscsi-scstd"},
	"SMB":         {"smbd", "ksmbd"},
	"NBD":         {"nbd-server", "qemu-nbd"},
	"MooseFS":     {"mfschunkserver"},
	"BeeGFS":      {"beegfs-storage"},
	"MinIO":       {"minio"},
}

// Describe says that the host runs such a server, without a subject.
func (k Kind) Describe() string { return "serves storage (" + string(k) + ")" }

// Classify returns the kind of server that has a process name, or "".
func Classify(process string) Kind {
	if process == "nfsdcld" { // it comes with the package, also where nothing is served
		return ""
	}
	for kind, known := range prefixes {
		if slices.ContainsFunc(known, func(prefix string) bool { return strings.HasPrefix(process, prefix) }) {
			return kind
		}
	}
	return ""
}

// List returns the kinds of the running servers, sorted. root contains /proc, /sys and /var.
// A process in another network namespace belongs to a container, and does not count.
func List(root string) ([]Kind, error) {
	proc := filepath.Join(root, "proc")
	entries, err := os.ReadDir(proc)
	if err != nil {
		return nil, fmt.Errorf("list the processes: %w", err)
	}
	var kinds []Kind
	for _, entry := range entries {
		if _, err := strconv.Atoi(entry.Name()); err != nil {
			continue
		}
		comm, _ := os.ReadFile(filepath.Join(proc, entry.Name(), "comm")) // the process may have ended
		name := strings.TrimSpace(string(comm))
		kind := Classify(name)
		if kind == "" || name == "nfsd" && exportsNothing(root) {
			continue
		}
		if sharesNetwork(proc, entry.Name()) {
			kinds = append(kinds, kind)
		}
	}
	if HasNVMeTarget(root) {
		kinds = append(kinds, NVMe)
	}
	slices.Sort(kinds)
	return slices.Compact(kinds), nil
}

// HasNVMeTarget reports whether the kernel's NVMe target, which has no process, listens on a port.
func HasNVMeTarget(root string) bool {
	ports, _ := os.ReadDir(filepath.Join(root, "sys/kernel/config/nvmet/ports")) // the module may not be loaded
	return len(ports) > 0
}

func exportsNothing(root string) bool {
	table, err := os.Stat(filepath.Join(root, "var/lib/nfs/etab"))
	return err == nil && table.Size() == 0
}

// sharesNetwork compares a file of which each network namespace has its own. The link ns/net would need CAP_SYS_PTRACE.
func sharesNetwork(proc, pid string) bool {
	own, err := os.Stat(filepath.Join(proc, "self/net/dev"))
	if err != nil {
		return true
	}
	other, err := os.Stat(filepath.Join(proc, pid, "net/dev"))
	if err != nil {
		return os.IsPermission(err) // otherwise it has ended
	}
	return os.SameFile(own, other)
}
