package servers

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"headroom/agent/internal/support/processes"
)

const nfsTable = "var/lib/nfs/etab"

// standardPorts has the servers whose connections are clients. Those of the others may be replicas.
var standardPorts = map[Kind]uint16{NFS: 2049, ISCSI: 3260, SMB: 445, NBD: 10809, NVMe: 4420}

func describeServer(root string, kind Kind, running []processes.Process) Server {
	server := Server{Kind: kind, Exports: listExports(root, kind)}
	standardPort, hasClients := standardPorts[kind]
	if !hasClients {
		return server
	}

	sockets := ReadSockets(root)
	ports := []uint16{standardPort}
	allListen := true
	for _, process := range running {
		own := sockets.listPorts(process)
		ports = append(ports, own...)
		allListen = allListen && len(own) > 0
	}
	usage := sockets.FindUsage(ports...)
	server.Clients = usage.Clients

	isUnused := usage.IsListening && len(usage.Clients) == 0 && !usage.HasLocalClient && len(server.Exports) == 0
	switch kind {
	case NFS: // an idle client closes its connection, and keeps its mount
	case NVMe:
		server.IsIdle = len(server.Exports) == 0
	case NBD: // a process without a port serves a device or a Unix socket
		server.IsIdle = isUnused && allListen
	default:
		server.IsIdle = isUnused
	}
	return server
}

func listExports(root string, kind Kind) (exports []string) {
	switch kind {
	case NFS:
		table, _ := os.ReadFile(filepath.Join(root, nfsTable)) // Ganesha has none
		for line := range strings.Lines(string(table)) {
			words := strings.Fields(line)
			if len(words) > 0 {
				exports = append(exports, strings.ReplaceAll(words[0], `\040`, " "))
			}
		}
	case ISCSI:
		exports = listNames(filepath.Join(root, "sys/kernel/config/target/iscsi/*.*"))
	case NVMe:
		exports = listNames(filepath.Join(root, "sys/kernel/config/nvmet/ports/*/subsystems/*"))
	}

	slices.Sort(exports)
	return slices.Compact(exports)
}

func listNames(pattern string) (names []string) {
	paths, _ := filepath.Glob(pattern) // the patterns are valid
	for _, path := range paths {
		names = append(names, filepath.Base(path))
	}
	return names
}
