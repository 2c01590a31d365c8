package host

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// ServerKind names a protocol or a product for an operator.
type ServerKind string

// The kinds that callers tell apart.
const (
	// ServerCeph is an OSD, a monitor or a metadata server.
	ServerCeph ServerKind = "Ceph"
	// ServerCephAuxiliary is a daemon that guests' disks do not depend on during a reboot.
	ServerCephAuxiliary ServerKind = "Ceph's manager or gateway"
	ServerNVMe          ServerKind = "NVMe"
	ServerNFS           ServerKind = "NFS"
	ServerISCSI         ServerKind = "iSCSI"
	ServerSMB           ServerKind = "SMB"
	ServerNBD           ServerKind = "NBD"
	ServerDRBD          ServerKind = "DRBD"
)

// prefixes begin the names of processes and kernel threads, which the kernel cuts to 15 bytes.
var prefixes = map[ServerKind][]string{
	ServerCeph:          {"ceph-osd", "ceph-mon", "ceph-mds"},
	ServerCephAuxiliary: {"ceph-mgr", "radosgw"},
	ServerNFS:           {"nfsd", "ganesha.nfsd"},
	"Gluster":           {"glusterfsd"},
	ServerDRBD:          {"drbd_w_", "drbd_s_", "drbd_r_"},
	ServerISCSI:         {"iscsi_np", "tgtd", "iscsi-scstd"},
	ServerSMB:           {"smbd", "ksmbd"},
	ServerNBD:           {"nbd-server", "qemu-nbd"},
	"MooseFS":           {"mfschunkserver"},
	"BeeGFS":            {"beegfs-storage"},
	"MinIO":             {"minio"},
}

// Describe says that the host runs such a server, without a subject.
func (k ServerKind) Describe() string { return "serves storage (" + string(k) + ")" }

// ClassifyServer returns the kind of server that has a process name, or "".
func ClassifyServer(process string) ServerKind {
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

// StorageServer stands for all servers of one kind.
type StorageServer struct {
	Kind ServerKind
	// Exports are directories or targets. They are only known of servers in the kernel.
	Exports []string
	// Clients are the addresses of the other machines that are connected.
	Clients []string
	// IsIdle is true if the server is known to serve nobody at present.
	IsIdle bool
	// CephProcesses are those of ServerCeph.
	CephProcesses []CephProcess
}

// ListStorageServers returns the running servers, sorted. root contains /proc, /sys and /var.
func ListStorageServers(root string) (found []StorageServer, _ error) {
	running, err := ListProcesses(root)
	if err != nil {
		return nil, err
	}

	byKind := map[ServerKind][]Process{}
	for _, process := range running {
		kind := ClassifyServer(process.Name)
		if kind != "" && !(process.Name == "nfsd" && exportsNothing(root)) && process.SharesNetwork() {
			byKind[kind] = append(byKind[kind], process)
		}
	}
	if HasNVMeTarget(root) {
		byKind[ServerNVMe] = nil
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
