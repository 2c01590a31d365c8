package host

import (
	"bufio"
	"encoding/binary"
	"encoding/hex"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"headroom/agent/platform"
)

// maxSocketTableBytes holds about 200,000 sockets.
const maxSocketTableBytes = 32 << 20

// protocolOfPort has the standard TCP ports of storage servers. Ceph's monitors and Gluster's daemon stand for the
// other daemons, which are in the same network.
var protocolOfPort = map[uint16]platform.StorageProtocol{
	3300:  platform.ProtocolCeph,
	6789:  platform.ProtocolCeph,
	2049:  platform.ProtocolNFS,
	445:   platform.ProtocolSMB,
	24007: platform.ProtocolGluster,
	3260:  platform.ProtocolBlock,
	4420:  platform.ProtocolBlock,
	10809: platform.ProtocolBlock,
}

// storageClients has the protocols that each address of this host uses.
type storageClients map[netip.Addr][]platform.StorageProtocol

// findStoragePorts returns the sorted protocols of the host's open connections to storage servers, by physical port.
func (r *Reader) findStoragePorts() map[string][]platform.StorageProtocol {
	clients := storageClients{}
	for _, name := range []string{"tcp", "tcp6"} {
		if table, err := os.Open(filepath.Join(r.proc, "net", name)); err == nil {
			clients.addSockets(io.LimitReader(table, maxSocketTableBytes))
			table.Close()
		}
	}
	if len(clients) == 0 {
		return nil
	}
	byPort := map[string][]platform.StorageProtocol{}
	for name, address := range r.listAddresses {
		for _, port := range r.listPortsBelow(name) {
			byPort[port] = sortUnique(append(byPort[port], clients[address]...))
		}
	}
	return byPort
}

// addSockets reads the format of /proc/net/tcp, and ignores malformed lines.
func (c storageClients) addSockets(table io.Reader) {
	const localField, remoteField, stateField, established = 1, 2, 3, "01"
	for lines := bufio.NewScanner(table); lines.Scan(); {
		fields := strings.Fields(lines.Text())
		if len(fields) <= stateField || fields[stateField] != established {
			continue
		}
		local := parseSocketAddress(fields[localField]).Addr()
		protocol := protocolOfPort[parseSocketAddress(fields[remoteField]).Port()]
		if local.IsValid() && protocol != "" && !slices.Contains(c[local], protocol) {
			c[local] = append(c[local], protocol)
		}
	}
}

// parseSocketAddress parses 0100007F:0801. Each four bytes of the address are a number in the machine's byte order.
func parseSocketAddress(text string) netip.AddrPort {
	addressText, portText, _ := strings.Cut(text, ":")
	raw, addressErr := hex.DecodeString(addressText)
	port, portErr := strconv.ParseUint(portText, 16, 16)
	if addressErr != nil || portErr != nil || len(raw)%4 != 0 {
		return netip.AddrPort{}
	}
	for word := range slices.Chunk(raw, 4) {
		binary.NativeEndian.PutUint32(word, binary.BigEndian.Uint32(word))
	}
	address, _ := netip.AddrFromSlice(raw) // invalid for another length
	return netip.AddrPortFrom(address.Unmap(), uint16(port))
}

// listAddresses yields the host's own addresses, with their interfaces.
func (r *Reader) listAddresses(yield func(string, netip.Addr) bool) {
	all, _ := net.Interfaces() // none after an error
	for i := range all {
		if r.isPortOfVM(all[i].Name) {
			continue
		}
		addresses, _ := all[i].Addrs() // likewise
		for _, address := range addresses {
			if own, err := netip.ParsePrefix(address.String()); err == nil && !yield(all[i].Name, own.Addr()) {
				return
			}
		}
	}
}

// listPortsBelow returns the physical ports that an interface may use. For Open vSwitch, these are all of its ports.
func (r *Reader) listPortsBelow(name string) []string {
	if port := r.findPhysicalPort(name, maxStacked); port != "" {
		return []string{port}
	}
	if name == "lo" {
		return nil
	}
	ports, _ := r.readSwitch(openVSwitch, 0)
	return ports
}
