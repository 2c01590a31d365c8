package processes

import (
	"net"
	"net/netip"
	"slices"

	"github.com/prometheus/procfs"
)

// TCPState is the kernel's number for the state of a socket.
type TCPState uint8

// The states that matter to the agent.
const (
	Established TCPState = 0x01
	Listening   TCPState = 0x0A
)

// Socket is a TCP socket. IPv4 addresses are never mapped to IPv6.
type Socket struct {
	Local, Remote netip.AddrPort
	State         TCPState
	UserID        int
	// Inode is 0 once the process has closed the socket.
	Inode uint64
}

// ListTCP returns the sockets in the tables below a directory such as /proc. It leaves out a table that it cannot read.
func ListTCP(procDir string) (all []Socket) {
	proc, err := procfs.NewFS(procDir)
	if err != nil {
		return nil
	}
	v4, _ := proc.NetTCP()
	v6, _ := proc.NetTCP6() // a kernel without IPv6 lacks it

	for _, line := range slices.Concat(v4, v6) {
		all = append(all, Socket{
			Local:  toAddrPort(line.LocalAddr, line.LocalPort),
			Remote: toAddrPort(line.RemAddr, line.RemPort),
			State:  TCPState(line.St),
			UserID: int(line.UID),
			Inode:  line.Inode,
		})
	}
	return all
}

func toAddrPort(ip net.IP, port uint64) netip.AddrPort {
	address, _ := netip.AddrFromSlice(ip) // procfs has checked its length
	return netip.AddrPortFrom(address.Unmap(), uint16(port))
}
