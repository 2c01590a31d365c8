// Package servers finds the storage servers that run on this host. It only reads files, and contacts no server.
// List says what each exports, and who is connected to it.
package servers

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"headroom/agent/internal/support/processes"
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
	NFS           Kind = "NFS"
	ISCSI         Kind = "iSCSI"
	SMB           Kind = "SMB"
	NBD           Kind = "NBD"
)

// prefixes begin the names of processes and kernel threads, which the kernel cuts to 15 bytes.
var prefixes = map[Kind][]string{
	Ceph:          {"ceph-osd", "ceph-mon", "ceph-mds"},
	CephAuxiliary: {"ceph-mgr", "radosgw"},
	NFS:           {"nfsd", "ganesha.nfsd"},
	"Gluster":     {"glusterfsd"},
	"DRBD":        {"drbd_w_", "drbd_s_", "drbd_r_"},
	ISCSI:         {"iscsi_np", "tgtd", "iscsi-scstd"},
	SMB:           {"smbd", "ksmbd"},
	NBD:           {"nbd-server", "qemu-nbd"},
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

// Server stands for all servers of one kind.
type Server struct {
	Kind Kind
	// Exports are directories or targets. They are only known of servers in the kernel.
	Exports []string
	// Clients are the addresses of the other machines that are connected.
	Clients []string
	// IsIdle is true if the server is known to serve nobody at present.
	IsIdle bool
}

// List returns the running servers, sorted. root contains /proc, /sys and /var.
func List(root string) (found []Server, _ error) {
	running, err := processes.List(root)
	if err != nil {
		return nil, err
	}

	byKind := map[Kind][]processes.Process{}
	for _, process := range running {
		kind := Classify(process.Name)
		if kind != "" && !(process.Name == "nfsd" && exportsNothing(root)) && process.SharesNetwork() {
			byKind[kind] = append(byKind[kind], process)
		}
	}
	if HasNVMeTarget(root) {
		byKind[NVMe] = nil
	}

	for _, kind := range slices.Sorted(maps.Keys(byKind)) {
		found = append(found, describeServer(root, kind, byKind[kind]))
	}
	return found, nil
}

// HasNVMeTarget reports whether the kernel's NVMe target, which has no process, listens on a port.
func HasNVMeTarget(root string) bool {
	ports, _ := os.ReadDir(filepath.Join(root, "sys/kernel/config/nvmet/ports")) // the module may not be loaded
	return len(ports) > 0
}

func exportsNothing(root string) bool {
	table, err := os.Stat(filepath.Join(root, nfsTable))
	return err == nil && table.Size() == 0
}
