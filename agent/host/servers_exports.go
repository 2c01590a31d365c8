package host

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const nfsTable = "var/lib/nfs/etab"

// standardPorts has the servers whose connections are clients. Those of the others may be replicas.
var standardPorts = map[ServerKind]uint16{ServerNFS: 2049, ServerISCSI: 3260, ServerSMB: 445, ServerNBD: 10809, ServerNVMe: 4420}

func describeServer(root string, kind ServerKind, running []Process) StorageServer {
	server := StorageServer{Kind: kind, Exports: listExports(root, kind), CephProcesses: listCephProcesses(running)}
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
	case ServerNFS: // an idle client closes its connection, and keeps its mount
	case ServerNVMe:
		server.IsIdle = len(server.Exports) == 0
	case ServerNBD: // a process without a port serves a device or a Unix socket
		server.IsIdle = isUnused && allListen
	default:
		server.IsIdle = isUnused
	}
	return server
}

func listExports(root string, kind ServerKind) (exports []string) {
	switch kind {
	case ServerNFS:
		table, _ := os.ReadFile(filepath.Join(root, nfsTable)) // Ganesha has none
		for line := range strings.Lines(string(table)) {
			words := strings.Fields(line)
			if len(words) > 0 {
				exports = append(exports, strings.ReplaceAll(words[0], `\040`, " "))
			}
		}
	case ServerISCSI:
		exports = globNames(filepath.Join(root, "sys/kernel/config/target/iscsi/*.*"))
	case ServerNVMe:
		exports = globNames(filepath.Join(root, "sys/kernel/config/nvmet/ports/*/subsystems/*"))
	}

	slices.Sort(exports)
	return slices.Compact(exports)
}

func globNames(pattern string) (names []string) {
	paths, _ := filepath.Glob(pattern) // the patterns are valid
	for _, path := range paths {
		names = append(names, filepath.Base(path))
	}
	return names
}
