package lab

import (
	"context"
	"fmt"
	"strconv"
	"strings"
)

// CutLink disconnects the host from the other hosts. Its network interface stays up,
// so that packets are lost without an error.
func (l *Lab) CutLink(h *Host) error { return h.connectPort(false) }

// HealLink ends CutLink.
func (l *Lab) HealLink(h *Host) error { return h.connectPort(true) }

// KillLibvirtd kills the host's libvirtd with SIGKILL. The VMs keep running. It
// returns nil if libvirtd does not run.
func (l *Lab) KillLibvirtd(ctx context.Context, h *Host) error {
	pid, err := h.LibvirtdPID()
	if err != nil || pid == 0 {
		return err
	}
	return h.killAndWait(ctx, pid)
}

// KillPrograms kills all processes of the host but its VMs, with SIGKILL.
func (h *Host) KillPrograms(ctx context.Context) error {
	for {
		pids, err := h.lab.cgroup.listPIDs(h.lab.state.Name, h.name, "system")
		if err != nil || len(pids) == 0 {
			return err
		}

		for _, pid := range pids {
			if err := h.killAndWait(ctx, pid); err != nil {
				return err
			}
		}
	}
}

// KillQEMU kills the QEMU processes of a VM on all hosts with SIGKILL.
func (l *Lab) KillQEMU(ctx context.Context, vm string) error {
	found := false
	for _, h := range l.hosts {
		pid, err := h.VMPID(vm)
		if err != nil {
			return err
		}
		if pid == 0 {
			continue
		}
		found = true
		if err := h.killAndWait(ctx, pid); err != nil {
			return err
		}
	}
	if !found {
		return fmt.Errorf("a process of VM %q: %w", vm, ErrNotFound)
	}
	return nil
}

// KillVM kills the QEMU process of a VM on one host with SIGKILL. It returns nil if
// there is none.
func (l *Lab) KillVM(ctx context.Context, h *Host, vm string) error {
	pid, err := h.VMPID(vm)
	if err != nil || pid == 0 {
		return err
	}
	return h.killAndWait(ctx, pid)
}

// libvirtPort is the TCP port of libvirtd.
const libvirtPort = "16509"

// finishReply matches the reply to Finish, the last call of a migration, in a packet:
// the number and the version of libvirt's RPC program, the procedure 306
// (DOMAIN_MIGRATE_FINISH3_PARAMS in remote_protocol.x), and 1 for a reply.
const finishReply = "|200080860000000100000132 00000001|"

// DropFinishReplies drops every packet in which the host's libvirtd replies to Finish,
// until RestoreFinishReplies. At that point the copy on this host is complete, but the
// source does not know it. TCP repeats the packet, and everything after it waits.
func (l *Lab) DropFinishReplies(ctx context.Context, h *Host) error {
	return h.changeFinishRule(ctx, "-A")
}

// RestoreFinishReplies ends DropFinishReplies.
func (l *Lab) RestoreFinishReplies(ctx context.Context, h *Host) error {
	return h.changeFinishRule(ctx, "-D")
}

func (h *Host) changeFinishRule(ctx context.Context, what string) error {
	_, err := h.Exec(ctx, "iptables", what, "OUTPUT", "-p", "tcp", "--sport", libvirtPort,
		"-m", "string", "--algo", "bm", "--hex-string", finishReply, "-j", "DROP")
	return err
}

// DroppedFinishReplies returns the number of packets that DropFinishReplies dropped.
func (l *Lab) DroppedFinishReplies(ctx context.Context, h *Host) (int, error) {
	text, err := h.Exec(ctx, "iptables", "-nvxL", "OUTPUT")
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(text) {
		if fields := strings.Fields(line); len(fields) > 2 && fields[2] == "DROP" {
			return strconv.Atoi(fields[0])
		}
	}
	return 0, fmt.Errorf("rule that drops replies on %s: %w", h.name, ErrNotFound)
}

// ResetLibvirtConnections resets the TCP connections from the host to the libvirtd of
// other hosts.
func (l *Lab) ResetLibvirtConnections(ctx context.Context, h *Host) error {
	_, err := h.Exec(ctx, "ss", "-K", "-t", "dport", "=", libvirtPort)
	return err
}
