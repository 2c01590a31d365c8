package servers

import (
	"encoding/binary"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"headroom/agent/internal/support/processes"
)

// States in /proc/net/tcp.
const (
	stateEstablished = "01"
	stateListening   = "0A"
)

type socket struct {
	local, remote netip.AddrPort
	state, inode  string
}

// Sockets are the TCP sockets of this host.
type Sockets []socket

// ReadSockets takes the directory that contains /proc. What it cannot read does not listen, and so is never called idle.
func ReadSockets(root string) (all Sockets) {
	for _, name := range []string{"tcp", "tcp6"} {
		table, _ := os.ReadFile(filepath.Join(root, "proc/self/net", name))
		all = append(all, parseSockets(string(table))...)
	}
	return all
}

func parseSockets(table string) (all Sockets) {
	for line := range strings.Lines(table) {
		columns := strings.Fields(line)
		if len(columns) >= 10 && (columns[3] == stateEstablished || columns[3] == stateListening) {
			all = append(all, socket{local: parseEndpoint(columns[1]), remote: parseEndpoint(columns[2]), state: columns[3], inode: columns[9]})
		}
	}
	return all
}

// parseEndpoint reads a text such as "0100007F:0CBC", whose address consists of 32-bit words in the host's byte order.
func parseEndpoint(text string) netip.AddrPort {
	addressText, portText, _ := strings.Cut(text, ":")
	var bytes []byte
	for digits := range slices.Chunk([]byte(addressText), 8) {
		word, _ := strconv.ParseUint(string(digits), 16, 32)
		bytes = binary.NativeEndian.AppendUint32(bytes, uint32(word))
	}

	address, _ := netip.AddrFromSlice(bytes)
	port, _ := strconv.ParseUint(portText, 16, 16)
	return netip.AddrPortFrom(address.Unmap(), uint16(port))
}

// listPorts returns those on which a process listens.
func (all Sockets) listPorts(process processes.Process) (ports []uint16) {
	files := process.ListOpenFiles()
	for _, s := range all {
		if s.state == stateListening && slices.Contains(files, "socket:["+s.inode+"]") {
			ports = append(ports, s.local.Port())
		}
	}
	return ports
}

// Usage says who is connected to some ports.
type Usage struct {
	IsListening, HasLocalClient bool
	// Clients are the sorted addresses of other machines.
	Clients []string
}

// FindUsage takes the ports of one server.
func (all Sockets) FindUsage(ports ...uint16) (usage Usage) {
	for _, s := range all {
		switch {
		case !slices.Contains(ports, s.local.Port()):
		case s.state == stateListening:
			usage.IsListening = true
		case s.remote.Addr() == s.local.Addr() || s.remote.Addr().IsLoopback():
			usage.HasLocalClient = true
		default:
			usage.Clients = append(usage.Clients, s.remote.Addr().String())
		}
	}

	slices.Sort(usage.Clients)
	usage.Clients = slices.Compact(usage.Clients)
	return usage
}
