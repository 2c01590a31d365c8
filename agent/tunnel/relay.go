package tunnel

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"headroom/mesh"
	"headroom/planner/negotiate"
)

// StreamKind is the kind of the mesh streams that Destination.Accept answers.
const StreamKind = "migration"

// DefaultFolder has the sockets on which QEMU and libvirtd are connected. It is the same on
// all hosts, because one URI names the socket at both ends. libvirt's profile for AppArmor
// lets QEMU use sockets below /run/libvirt if their names end as in dataPath.
const DefaultFolder = "/run/libvirt/headroom"

// maxPath is the longest path of a unix socket.
const maxPath = 107

// request asks the destination for one connection.
type request struct {
	VM      negotiate.VMID    `json:"vm"`
	Attempt negotiate.Attempt `json:"attempt"`
	Lease   negotiate.LeaseID `json:"lease"`
	Control bool              `json:"control"`         // to libvirtd; else to the incoming QEMU
	Disks   bool              `json:"disks,omitempty"` // to QEMU for the VM's disks, not for its memory
	// Images asks for empty images for the disks, before the first connection.
	Images bool `json:"images,omitempty"`
}

func (r request) encode() []byte {
	b, err := json.Marshal(r)
	if err != nil {
		panic(err) // numbers and texts can always be encoded
	}
	return b
}

// dataPath is the socket of a VM's memory, at both ends.
func dataPath(dir, vmName string, attempt negotiate.Attempt) (string, error) {
	return socketPath(dir, strconv.FormatUint(uint64(attempt), 10), vmName)
}

// diskPath is the socket of the disks that are copied with a VM, at both ends.
func diskPath(dir, vmName string, attempt negotiate.Attempt) (string, error) {
	return socketPath(dir, fmt.Sprintf("%d-disks", attempt), vmName)
}

func socketPath(dir, use, vmName string) (string, error) {
	path := fmt.Sprintf("%s/%s.tunnelmigrate.dest.%s", dir, use, vmName)
	switch {
	case vmName == "" || strings.ContainsAny(vmName, "/?#%"):
		return "", fmt.Errorf("VM name %q cannot be part of a socket's name", vmName)
	case len(path) > maxPath:
		return "", fmt.Errorf("VM name %q is too long by %d bytes for the name of a socket; set libvirt.migrate_uri", vmName, len(path)-maxPath)
	}
	return path, nil
}

// prepareDir makes the folder of the sockets, and lets the hypervisor use it.
func prepareDir(dir, stateDir string) error {
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return fmt.Errorf("create the directory for the migration's sockets: %w", err)
	}
	return letHypervisorUse(dir, 0o770, stateDir)
}

// letHypervisorUse gives a file or folder the group of the hypervisor's processes: that of
// stateDir. If that is "", only libvirtd uses it, which is root.
func letHypervisorUse(path string, mode os.FileMode, stateDir string) error {
	if stateDir == "" {
		return nil
	}
	group, err := groupOf(stateDir)
	if err == nil {
		err = os.Chown(path, -1, group)
	}
	if err == nil {
		err = os.Chmod(path, mode)
	}
	if err != nil {
		return fmt.Errorf("let the hypervisor use %s: %w; is the agent's user a member of the group of %s?", path, err, stateDir)
	}
	return nil
}

// groupOf returns the group of a file.
func groupOf(path string) (int, error) {
	info, err := os.Stat(path)
	if err != nil {
		return 0, err
	}
	return int(info.Sys().(*syscall.Stat_t).Gid), nil
}

// removeFile removes a file that a process may have left.
func removeFile(path string) error {
	if err := os.Remove(path); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// dialUnix connects to the first of the sockets that answers.
func dialUnix(paths ...string) (*net.UnixConn, error) {
	var errs error
	for _, path := range paths {
		conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: filepath.Clean(path), Net: "unix"})
		if err == nil {
			// With the usual buffer, one piece fills the socket, and the agent and QEMU take turns.
			_ = conn.SetWriteBuffer(4 * copyBuffer) // net.core.wmem_max may allow less, which is only slower
			return conn, nil
		}
		errs = errors.Join(errs, err)
	}
	return nil, errs
}

// copyBuffer is larger than that of io.Copy, because each read of a socket costs a system
// call.
const copyBuffer = 256 << 10

// copyBytes copies until the reader ends, and calls touch for each piece.
func copyBytes(to io.Writer, from io.Reader, touch func()) error {
	buffer := make([]byte, copyBuffer)
	for {
		n, err := from.Read(buffer)
		if n > 0 {
			touch()
			if _, err := to.Write(buffer[:n]); err != nil {
				return err
			}
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// meteredWriter tells meter the size of each write, which it can refuse.
type meteredWriter struct {
	to    io.Writer
	meter func(bytes int) error
}

func (w meteredWriter) Write(b []byte) (int, error) {
	if err := w.meter(len(b)); err != nil {
		return 0, err
	}
	return w.to.Write(b)
}

// relay runs both directions between two connections until both have ended. When one ends
// properly, the other side learns that and may go on. After an error both are closed.
func relay(a, b mesh.Stream, aToB, bToA func(to io.Writer, from io.Reader) error) error {
	var wg sync.WaitGroup
	var errs [2]error
	run := func(i int, to, from mesh.Stream, fn func(io.Writer, io.Reader) error) {
		wg.Go(func() {
			err := fn(to, from)
			if err == nil {
				err = to.CloseWrite()
			}
			if err != nil {
				errs[i] = err
				_, _ = a.Close(), b.Close() // ends the other direction
			}
		})
	}
	run(0, b, a, aToB)
	run(1, a, b, bToA)
	wg.Wait()
	for _, err := range errs {
		if err != nil && !errors.Is(err, net.ErrClosed) {
			return err
		}
	}
	return errors.Join(errs[:]...)
}
