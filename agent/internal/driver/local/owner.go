package local

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// FindServerUser returns the ID of the user whose process has accepted a TCP connection between two addresses of this
// host. The server must have answered on it already.
func FindServerUser(proc string, server, client netip.AddrPort) (int, error) {
	for table, form := range map[string]func(netip.Addr) netip.Addr{
		"net/tcp":  netip.Addr.Unmap,
		"net/tcp6": func(a netip.Addr) netip.Addr { return netip.AddrFrom16(a.As16()) },
	} {
		own, other := formatAddress(form(server.Addr()), server.Port()), formatAddress(form(client.Addr()), client.Port())
		if user, ok := findOwner(filepath.Join(proc, table), own, other); ok {
			return strconv.Atoi(user)
		}
	}
	return 0, errors.New("no process of this host holds the other end of the connection")
}

// findOwner returns the user of a socket in a table of the kernel. One that its process has closed is listed as
// root's, and does not count.
func findOwner(table, own, other string) (user string, ok bool) {
	const ownAt, otherAt, stateAt, userAt, inodeAt, established = 1, 2, 3, 7, 9, "01"
	file, err := os.Open(table)
	if err != nil { // a kernel without IPv6 lacks its table
		return "", false
	}
	defer file.Close()
	for lines := bufio.NewScanner(file); lines.Scan(); {
		f := strings.Fields(lines.Text())
		if len(f) > inodeAt && f[ownAt] == own && f[otherAt] == other && f[stateAt] == established && f[inodeAt] != "0" {
			return f[userAt], true
		}
	}
	return "", false
}

// formatAddress writes an address as the kernel's tables do: in words of this machine's byte order.
func formatAddress(address netip.Addr, port uint16) string {
	var text strings.Builder
	for rest := address.AsSlice(); len(rest) > 0; rest = rest[4:] {
		fmt.Fprintf(&text, "%08X", binary.NativeEndian.Uint32(rest))
	}
	return fmt.Sprintf("%s:%04X", text.String(), port)
}
