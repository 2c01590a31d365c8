package lab

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// MigrationCerts is the folder inside a host in which QEMU looks for the certificates
// for encrypted migration. It is empty.
const MigrationCerts = "/etc/libvirt/pki"

const libvirtdPid = "/run/libvirtd.pid"

// libvirtdConf lets the other hosts connect to libvirtd by plain TCP, without
// authentication. Nothing outside of the lab can reach this network.
func (h *Host) libvirtdConf() string {
	return fmt.Sprintf(`listen_tls = 0
listen_tcp = 1
listen_addr = "%s"
auth_tcp = "none"
auth_unix_ro = "none"
auth_unix_rw = "none"
unix_sock_group = "libvirt"
unix_sock_rw_perms = "0770"
host_uuid = "%s"
log_level = 3
log_outputs = "3:file:/var/log/libvirt/libvirtd.log"
`, h.addr, formatUUID(hashNames("host", h.lab.state.Name, h.name)))
}

// qemuConf disables what the lab does itself, such as cgroups, and what does not work
// in its namespaces.
func (h *Host) qemuConf(user QEMUUser) string {
	dynamicOwnership := 1
	if user == QEMUAsRoot {
		dynamicOwnership = 0
	}

	return fmt.Sprintf(`user = "%s"
group = "%s"
security_driver = "none"
cgroup_controllers = []
namespaces = []
remember_owner = 0
dynamic_ownership = %d
stdio_handler = "file"
migration_address = "%s"
migration_host = "%s"
migrate_tls_x509_cert_dir = "%s"
`, user, user, dynamicOwnership, h.addr, h.addr, MigrationCerts)
}

// StartLibvirtd starts the host's libvirtd and returns when it answers. It returns nil
// if libvirtd already runs.
func (h *Host) StartLibvirtd(ctx context.Context) error {
	if pid, err := h.LibvirtdPID(); err == nil && pid > 0 {
		return nil
	}
	// libvirtd goes to the background when it is ready.
	if _, err := h.Exec(ctx, h.lab.state.Image.Reaper, "libvirtd", "--listen", "--daemon", "--pid-file", libvirtdPid); err != nil {
		return fmt.Errorf("%w: see %s", err, h.OutsidePath("/var/log/libvirt/libvirtd.log"))
	}
	_, err := h.Virsh(ctx, "list")
	return err
}

// Virsh runs virsh inside the host and returns its output.
func (h *Host) Virsh(ctx context.Context, args ...string) (string, error) {
	return h.Exec(ctx, append([]string{"virsh", "-q", "-c", LibvirtURI}, args...)...)
}

// LibvirtdPID returns the process ID of the host's libvirtd, or 0 if it does not run.
func (h *Host) LibvirtdPID() (int, error) { return h.livePID(libvirtdPid) }

// livePID reads a PID file of the host. It returns 0 if the process has ended or does
// not belong to the host.
func (h *Host) livePID(path string) (int, error) {
	text, err := os.ReadFile(h.OutsidePath(path))
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		return 0, fmt.Errorf("%s: %w", filepath.Base(path), err)
	}
	if !h.lab.cgroup.contains(pid, h.lab.state.Name, h.name) || isZombie(pid) {
		return 0, nil
	}
	return pid, nil
}

// killAndWait kills a process of the host and waits until it has ended.
func (h *Host) killAndWait(ctx context.Context, pid int) error {
	for {
		if !h.lab.cgroup.contains(pid, h.lab.state.Name, h.name) || isZombie(pid) {
			return nil
		}
		if err := h.lab.cgroup.killProcess(pid, h.lab.state.Name, h.name); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// isZombie reports whether a process has ended, even if its parent has not waited for
// it yet.
func isZombie(pid int) bool {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return true
	}
	_, after, _ := strings.Cut(string(text), ") ")
	return strings.HasPrefix(after, "Z") || strings.HasPrefix(after, "X")
}
