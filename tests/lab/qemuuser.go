package lab

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
)

// QEMUUser is the user and the group of a host's QEMU processes.
type QEMUUser string

const (
	// QEMUAsRoot is a common cure for permission errors. A new host has it, and its libvirt changes no file's owner.
	QEMUAsRoot QEMUUser = "root"
	// QEMUUnprivileged is Debian's default. libvirt gives that user the files of a running VM.
	QEMUUnprivileged QEMUUser = "libvirt-qemu"
)

// QEMUStateDir is a directory inside a host that belongs to its QEMUUser.
const QEMUStateDir = "/var/lib/libvirt/qemu"

// hideUnusableKVM covers /dev/kvm in a host unless QEMU's user may open it. libvirt probes QEMU with root's file access,
// and if it finds a KVM that the user lacks, it probes again at each call, which takes seconds. The lab's VMs are emulated.
const hideUnusableKVM = `[ -e /dev/kvm ] || exit 0
[ -c /dev/kvm ] || umount /dev/kvm
if ! runuser -u "$1" -- test -w /dev/kvm; then
	install -m 600 /dev/null /run/no-kvm
	mount --bind /run/no-kvm /dev/kvm
fi`

// SetQEMUUser rewrites qemu.conf and restarts libvirtd. It affects the VMs that start or arrive afterwards.
func (h *Host) SetQEMUUser(ctx context.Context, user QEMUUser) error {
	err := os.WriteFile(h.OutsidePath("/etc/libvirt/qemu.conf"), []byte(h.qemuConf(user)), 0o644)
	if err != nil {
		return err
	}

	// The emulator moves itself to the cgroup of the VMs. Version 2 also checks its access to the common ancestor.
	for _, cgroup := range []string{h.MachineCgroup(), filepath.Dir(h.MachineCgroup())} {
		if _, err := h.Exec(ctx, "chown", string(user), filepath.Join(cgroup, "cgroup.procs")); err != nil {
			return err
		}
	}

	if _, err := h.Exec(ctx, "sh", "-ec", hideUnusableKVM, "sh", string(user)); err != nil {
		return fmt.Errorf("hide /dev/kvm from a QEMU that may not use it: %w", err)
	}

	if err := h.lab.KillLibvirtd(ctx, h); err != nil {
		return fmt.Errorf("restart libvirtd: %w", err)
	}
	return h.StartLibvirtd(ctx)
}
