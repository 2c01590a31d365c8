package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"headroom/bpf"
)

// tapNetwork is a network namespace with tap devices, and the readers that are
// compared. Their sockets and files belong to that namespace.
type tapNetwork struct {
	links   *bpf.Links
	minimal *minimalDump
	procFD  int
	buf     []byte
	release chan bool
}

// openTapNetwork creates a network namespace with n taps. The namespace ends with the
// thread that created it.
func openTapNetwork(n int) (*tapNetwork, error) {
	net := &tapNetwork{buf: make([]byte, 64<<10), release: make(chan bool)}
	ready := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so that the thread ends with the goroutine
		err := net.createTaps(n)
		ready <- err
		if err == nil {
			<-net.release
		}
	}()
	return net, <-ready
}

func (net *tapNetwork) createTaps(n int) (err error) {
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		return fmt.Errorf("new network namespace: %w", err)
	}
	var batch strings.Builder
	for i := range n {
		fmt.Fprintf(&batch, "tuntap add dev vnet%d mode tap\n", i)
	}
	cmd := exec.Command("ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(batch.String())
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("make taps: %w: %s", err, out)
	}
	if net.procFD, err = unix.Open("/proc/thread-self/net/dev", unix.O_RDONLY|unix.O_CLOEXEC, 0); err != nil {
		return err
	}
	if net.minimal, err = openMinimalDump(); err != nil {
		return err
	}
	net.links, err = bpf.OpenLinks(bpf.Options{})
	return err
}

func (net *tapNetwork) close() error {
	close(net.release)
	return errors.Join(net.links.Close(), net.minimal.close(), unix.Close(net.procFD))
}

// readDev reads all of /proc/net/dev through an open file.
func (net *tapNetwork) readDev() error {
	for at := int64(0); ; {
		n, err := unix.Pread(net.procFD, net.buf, at)
		if err != nil || n == 0 {
			return err
		}
		at += int64(n)
	}
}

// tapReads is large enough that each round includes one of the reads in which Links
// reads the names again.
const tapReads, coldTapReads = 64, 5

func measureNetwork(ctx context.Context, rounds int, r *results, net *tapNetwork) error {
	if err := net.links.Read(); err != nil {
		return err
	}
	if net.links.Len() < manyVMs {
		return fmt.Errorf("%d interfaces seen of %d taps", net.links.Len(), manyVMs)
	}
	perTap := func(measure func(int, func() error) (time.Duration, error), n int, call func() error) func() (float64, error) {
		return func() (float64, error) {
			d, err := measure(n, call)
			return microseconds(d) / manyVMs, err
		}
	}
	hot, err := takeTurns(ctx, rounds,
		method{headroomName, perTap(cpuOf, tapReads, net.links.Read)},
		method{"floor", perTap(cpuOf, tapReads, net.minimal.read)},
		method{"dev", perTap(cpuOf, tapReads, net.readDev)})
	if err != nil {
		return err
	}
	cold, err := takeTurns(ctx, rounds, method{headroomName, perTap(coldCPUOf, coldTapReads, net.links.Read)})
	if err != nil {
		return err
	}
	r.startSection("Network counters of 200 taps", "CPU time to read the counters of one tap device; \"cold\" means that the CPU caches were emptied before.")
	r.addRow("net_us_per_tap", "headroom", "us per tap", hot[headroomName])
	r.addRow("", "the same netlink request without reading the answer", "us per tap", hot["floor"])
	r.addRow("", "/proc/net/dev kept open and not parsed", "us per tap", hot["dev"])
	r.addRow("", "cold: headroom", "us per tap", cold[headroomName])
	return nil
}
