package bpf

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// maxLinks limits the number of interfaces.
	maxLinks = 8192
	// nameRefreshReads is how many reads a name is kept before it is read again. It can
	// only change if the interface is renamed: the kernel does not use an index twice.
	nameRefreshReads = 64
	// maxDumpTries is how often a request is repeated if interfaces changed during the
	// answer.
	maxDumpTries = 3
)

// netlinkReader reads the counters of all interfaces with one netlink request. It needs
// no capabilities.
type netlinkReader struct {
	socket, ioctlSocket int
	seq                 uint32
	reads               int
	table               linkTable
	byName              map[string]int // index in table.links
	buf                 []byte
	request             [nlHeader + statsHeader]byte
}

// openNetlink opens a netlink socket. It always belongs to the network namespace of the
// calling thread.
func openNetlink() (*netlinkReader, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_ROUTE)
	if err != nil {
		return nil, fmt.Errorf("open netlink socket (systemd: RestrictAddressFamilies=AF_NETLINK): %w", err)
	}
	l := &netlinkReader{socket: fd, ioctlSocket: -1, byName: map[string]int{}, buf: make([]byte, 64<<10)}
	// The kernel answers at once. The time limit only protects the agent from a bug.
	second := unix.Timeval{Sec: 1}
	if err := unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &second); err != nil {
		return nil, errors.Join(fmt.Errorf("set netlink timeout: %w", err), l.close())
	}
	if err := unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return nil, errors.Join(fmt.Errorf("bind netlink socket: %w", err), l.close())
	}
	l.ioctlSocket, err = unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open socket for interface names: %w", err), l.close())
	}
	return l, nil
}

// readAll reads the counters of all interfaces. If it fails, no interface is known.
func (l *netlinkReader) readAll() error {
	if err := l.dumpAll(); err != nil {
		l.table.removeAll()
		clear(l.byName)
		return err
	}
	l.reads++
	renamed := l.table.endDump()
	for i := range l.table.links {
		e := &l.table.links[i]
		if e.name != "" && l.reads%nameRefreshReads != 0 {
			continue
		}
		was := e.name
		if err := l.updateName(e); err != nil {
			e.name = "" // removed since then
		}
		renamed = renamed || e.name != was
	}
	if renamed {
		clear(l.byName)
		for i := range l.table.links {
			if name := l.table.links[i].name; name != "" {
				l.byName[name] = i
			}
		}
	}
	return nil
}

func (l *netlinkReader) statsOf(name string) (LinkStats, bool) {
	i, ok := l.byName[name]
	if !ok {
		return LinkStats{}, false
	}
	return l.table.links[i].stats, true
}

// updateName reads the name of an interface.
func (l *netlinkReader) updateName(e *linkEntry) error {
	var req struct { // struct ifreq
		name  [unix.IFNAMSIZ]byte
		index uint32
		_     [20]byte
	}
	req.index = e.index
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(l.ioctlSocket), unix.SIOCGIFNAME, uintptr(unsafe.Pointer(&req)))
	if errno != 0 {
		return errno
	}
	name, _, _ := bytes.Cut(req.name[:], []byte{0})
	if string(name) != e.name { // this comparison allocates no memory
		e.name = string(name)
	}
	return nil
}

// dumpAll requests all statistics and stores the answers.
func (l *netlinkReader) dumpAll() error {
	for try := 1; ; try++ {
		if err := l.sendRequest(); err != nil {
			return err
		}
		disturbed, err := l.receiveAnswers()
		if err != nil {
			return err
		}
		if !disturbed {
			return nil
		}
		if try == maxDumpTries {
			return errors.New("network interfaces changed too often: try again")
		}
	}
}

const (
	nlHeader    = unix.SizeofNlMsghdr
	statsHeader = 12 // size of struct if_stats_msg
	statsLink64 = 1  // IFLA_STATS_LINK_64
	// minLinkStats is the size of the used part of struct rtnl_link_stats64. Newer
	// kernels append fields.
	minLinkStats = 8 * 8
)

func (l *netlinkReader) sendRequest() error {
	l.seq++
	l.table.beginDump()
	b := l.request[:]
	order := binary.NativeEndian
	order.PutUint32(b[0:], uint32(len(b)))
	order.PutUint16(b[4:], unix.RTM_GETSTATS)
	order.PutUint16(b[6:], unix.NLM_F_REQUEST|unix.NLM_F_DUMP)
	order.PutUint32(b[8:], l.seq)
	order.PutUint32(b[nlHeader+8:], 1<<(statsLink64-1))
	if _, err := unix.Write(l.socket, b); err != nil {
		return fmt.Errorf("send netlink request: %w", err)
	}
	return nil
}

// receiveAnswers reads all answers to the latest request. It reports whether interfaces
// changed meanwhile.
func (l *netlinkReader) receiveAnswers() (disturbed bool, err error) {
	for {
		n, err := unix.Read(l.socket, l.buf)
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return false, fmt.Errorf("receive netlink answer: %w", err)
		}
		done, intr, err := l.parseDatagram(l.buf[:n])
		disturbed = disturbed || intr
		if done || err != nil {
			return disturbed, err
		}
	}
}

// parseDatagram parses one datagram of answers.
func (l *netlinkReader) parseDatagram(b []byte) (done, disturbed bool, err error) {
	order := binary.NativeEndian
	for len(b) >= nlHeader {
		size := int(order.Uint32(b))
		if size < nlHeader || size > len(b) {
			return false, false, fmt.Errorf("netlink message of %d bytes in %d", size, len(b))
		}
		body := b[nlHeader:size]
		kind, flags, seq := order.Uint16(b[4:]), order.Uint16(b[6:]), order.Uint32(b[8:])
		b = b[min((size+3)&^3, len(b)):]
		if seq != l.seq {
			continue // answer to an earlier request that timed out
		}
		disturbed = disturbed || flags&unix.NLM_F_DUMP_INTR != 0
		switch kind {
		case unix.NLMSG_DONE:
			return true, disturbed, nil
		case unix.NLMSG_ERROR:
			return true, disturbed, netlinkError(body)
		case unix.RTM_NEWSTATS:
			l.parseStats(body)
		}
	}
	return false, disturbed, nil
}

func netlinkError(body []byte) error {
	if len(body) < 4 {
		return errors.New("short netlink error")
	}
	errno := unix.Errno(-int32(binary.NativeEndian.Uint32(body)))
	if errno == unix.EOPNOTSUPP || errno == unix.EINVAL {
		return fmt.Errorf("%w: needs RTM_GETSTATS (mainline 4.7): %w", ErrNotSupported, errno)
	}
	return errno
}

// parseStats parses the body of an RTM_NEWSTATS message.
func (l *netlinkReader) parseStats(body []byte) {
	if len(body) < statsHeader {
		return
	}
	order := binary.NativeEndian
	index := order.Uint32(body[4:])
	for b := body[statsHeader:]; len(b) >= 4; {
		size, kind := int(order.Uint16(b)), order.Uint16(b[2:])
		if size < 4 || size > len(b) {
			return
		}
		if kind == statsLink64 && size >= 4+minLinkStats {
			l.storeStats(index, b[4:size])
		}
		b = b[min((size+3)&^3, len(b)):]
	}
}

// storeStats stores the counters of struct rtnl_link_stats64.
func (l *netlinkReader) storeStats(index uint32, b []byte) {
	e := l.table.nextEntry(index)
	if e == nil {
		return
	}
	field := func(i int) uint64 { return binary.NativeEndian.Uint64(b[8*i:]) }
	e.stats = LinkStats{
		RxPackets: field(0), TxPackets: field(1),
		RxBytes: field(2), TxBytes: field(3),
		RxDropped: field(6), TxDropped: field(7),
	}
}

func (l *netlinkReader) close() error {
	var errs []error
	for _, fd := range []*int{&l.socket, &l.ioctlSocket} {
		if *fd >= 0 {
			errs = append(errs, unix.Close(*fd))
			*fd = -1
		}
	}
	return errors.Join(errs...)
}
