package machines

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// Machine is one Debian hypervisor.
type Machine struct {
	Release Release
	group   *Group
	number  int
	qemu    *exec.Cmd
	ended   chan struct{} // closed when QEMU has ended
}

// Name is the machine's host name: hv1, hv2, ...
func (m *Machine) Name() string { return fmt.Sprintf("hv%d", m.number) }

// Address is the machine's IP address.
func (m *Machine) Address() string { return fmt.Sprintf("10.77.0.1%d", m.number) }

// id is the machine's ID, as in /etc/machine-id.
func (m *Machine) id() string { return fmt.Sprintf("%032x", 0x4ead0000+m.number) }

// memoryMiB is the memory of a machine. Two small guests fit beside the system.
const memoryMiB = 2048

// start continues the saved machine and waits until libvirt answers.
func (m *Machine) start(ctx context.Context) error {
	// The copy is in memory and disappears with the namespaces.
	if err := copyFile(savedDisk(m.Release, m.number), m.group.outsidePath(m.Name()+".qcow2")); err != nil {
		return err
	}
	if err := m.startQEMU("-loadvm", snapshot); err != nil {
		return err
	}
	// The clock of a saved machine stands where it was saved.
	setClock := func() string { return fmt.Sprintf("date -s @%d >/dev/null", time.Now().Unix()) }
	if err := m.waitReady(ctx, setClock()+" && "+logFatalSignals); err != nil {
		return err
	}
	// It is now behind by that wait, and must agree with the clock of a machine that reboots.
	return m.RunQuietly(ctx, setClock())
}

// kernelParameters are the same on all machines. An emulated processor that waits for its turn
// looks to Linux as if its clock were wrong. The other clocks cost much more.
// With random addresses, QEMU 7.2 translates a program again at each start, which then takes four times as long.
const kernelParameters = "root=/dev/vda rw quiet net.ifnames=0 mitigations=off tsc=reliable systemd.default_timeout_start_sec=10min " +
	"norandmaps init_on_alloc=0 cryptomgr.notests"

// startQEMU starts the machine on its disk in runDir.
func (m *Machine) startQEMU(extra ...string) error {
	name := m.Name()
	args := append(m.Release.chooseQEMU(fmt.Sprintf("%s ip=%s::10.77.0.1:255.255.255.0:%s:eth0:off systemd.hostname=%s systemd.machine_id=%s",
		kernelParameters, m.Address(), name, name, m.id())),
		"-name", name, "-accel", "tcg,thread=multi,tb-size=512", "-smp", "2", "-m", fmt.Sprint(memoryMiB),
		"-nodefaults", "-display", "none", "-serial", "file:"+runDir+"/"+name+".console",
		"-monitor", "unix:"+runDir+"/"+name+".monitor,server=on,wait=off",
		"-drive", "file="+runDir+"/"+name+".qcow2,if=virtio,cache=unsafe,discard=unmap",
		"-netdev", fmt.Sprintf("tap,id=n,ifname=tap%d,script=no,downscript=no", m.number),
		"-device", "virtio-net-pci,netdev=n,mac="+m.hardwareAddress()+",romfile=", "-device", "virtio-rng-pci")
	m.qemu = m.group.Command(context.Background(), append(args, extra...)...)
	m.qemu.Stderr = os.Stderr
	if err := m.qemu.Start(); err != nil {
		return fmt.Errorf("start %s: %w", name, err)
	}
	ended := make(chan struct{})
	m.ended = ended
	go func(cmd *exec.Cmd) {
		_ = cmd.Wait() // Down and PowerOff kill it
		close(ended)
	}(m.qemu)
	return nil
}

// readyLimit is the longest time until a machine answers. A boot takes up to 80 seconds
// on an idle machine, and several minutes on a busy one.
const readyLimit = 10 * time.Minute

// waitReady runs a command on the machine until it succeeds and libvirt or Incus answers.
func (m *Machine) waitReady(ctx context.Context, command string) error {
	ctx, cancel := context.WithTimeout(ctx, readyLimit)
	defer cancel()
	for {
		_, err := m.Run(ctx, command+" && "+m.Release.askDaemon())
		if err == nil {
			return nil
		}
		select {
		case <-m.ended:
			return fmt.Errorf("%s has ended: its console says: %s", m.Name(), m.consoleEnd())
		case <-ctx.Done():
			return fmt.Errorf("%s is not ready: %w: %w; its console says: %s", m.Name(), ctx.Err(), err, m.consoleEnd())
		case <-time.After(300 * time.Millisecond):
		}
	}
}

func (m *Machine) consoleEnd() string {
	b, err := os.ReadFile(m.group.outsidePath(m.Name() + ".console"))
	if err != nil {
		return err.Error()
	}
	return lastLines(string(b), 40)
}

// sshArgs are the arguments of ssh before the command. The first call opens a connection
// that the others share: a new one takes a second under emulation.
func (m *Machine) sshArgs() []string {
	return []string{"ssh", "-q", "-i", filepath.Join(Dir, "key"), "-o", "StrictHostKeyChecking=no", "-o", "UserKnownHostsFile=/dev/null",
		"-o", "ConnectTimeout=3", "-o", "ServerAliveInterval=10", "-o", "ServerAliveCountMax=6",
		"-o", "ControlMaster=auto", "-o", "ControlPersist=yes", "-o", "ControlPath=" + runDir + "/" + m.Name() + ".ssh", "root@" + m.Address()}
}

// Run runs a shell command on the machine as root and returns its standard output. An
// error has the end of both outputs.
func (m *Machine) Run(ctx context.Context, command string) (string, error) {
	return m.RunInput(ctx, nil, command)
}

// RunQuietly runs a shell command whose output does not matter.
func (m *Machine) RunQuietly(ctx context.Context, command string) error {
	_, err := m.Run(ctx, command)
	return err
}

// sshHasFailed is the exit status of ssh when it has no connection, as when the kernel has crashed.
const sshHasFailed = 255

// RunInput is Run with standard input.
func (m *Machine) RunInput(ctx context.Context, in io.Reader, command string) (string, error) {
	cmd := m.group.Command(ctx, append(m.sshArgs(), command)...)
	var out, complaint bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = in, &out, &complaint
	if err := cmd.Run(); err != nil && !errors.Is(err, exec.ErrWaitDelay) { // the shared connection stays open
		if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == sshHasFailed {
			err = fmt.Errorf("%w (its console says: %s)", err, m.consoleEnd())
		}
		return out.String(), fmt.Errorf("%s: %s: %w: %s", m.Name(), command, err, lastLines(out.String()+complaint.String(), 12))
	}
	return out.String(), nil
}

// CopyTo copies a file to the machine.
func (m *Machine) CopyTo(ctx context.Context, from, to string) error {
	f, err := os.Open(from)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = m.RunInput(ctx, f, "cat > '"+to+"'")
	return err
}

// WriteFile writes a file on the machine.
func (m *Machine) WriteFile(ctx context.Context, path, content string) error {
	_, err := m.RunInput(ctx, strings.NewReader(content), "cat > '"+path+"'")
	return err
}

// Reset restarts the machine without a shutdown, as a power failure does, and waits until
// libvirt answers again.
func (m *Machine) Reset(ctx context.Context) error {
	if _, err := m.monitor("system_reset"); err != nil {
		return err
	}
	// The shared connection would hang until it notices.
	if err := os.Remove(m.group.outsidePath(m.Name() + ".ssh")); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return m.waitReady(ctx, "true")
}

// CutNetwork takes the machine off the network for a time.
func (m *Machine) CutNetwork(ctx context.Context, d time.Duration) error {
	if _, err := m.monitor("set_link n off"); err != nil {
		return err
	}
	select {
	case <-time.After(d):
	case <-ctx.Done(): // the machine ends too
	}
	_, err := m.monitor("set_link n on")
	return err
}

// monitor gives QEMU a command and returns the answer.
func (m *Machine) monitor(command string) (string, error) {
	c, err := net.Dial("unix", m.group.outsidePath(m.Name()+".monitor"))
	if err != nil {
		return "", err
	}
	defer c.Close()
	const prompt = "(qemu) "
	read := func() (string, error) {
		var text []byte
		buf := make([]byte, 4096)
		for !bytes.HasSuffix(text, []byte(prompt)) {
			n, err := c.Read(buf)
			if err != nil {
				return string(text), err
			}
			text = append(text, buf[:n]...)
		}
		return string(text), nil
	}
	if _, err := read(); err != nil {
		return "", err
	}
	if _, err := c.Write([]byte(command + "\n")); err != nil {
		return "", err
	}
	answer, err := read()
	if err == nil && strings.Contains(answer, "Error") {
		err = fmt.Errorf("%s: QEMU refuses %s: %s", m.Name(), command, answer)
	}
	return answer, err
}

func copyFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.Create(to)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}
