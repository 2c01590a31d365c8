package proxmox

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// guest is a VM or a container. Its configuration is in the words of Proxmox VE.
type guest struct {
	vmid   int
	node   string
	config object
	isBusy bool
	// isPaused starts it without running its CPU. So does isFrozen, but the API calls that guest running: a hundred would not fit otherwise.
	isPaused, isFrozen bool
	// memoryMiB beyond the usual is filled, so that a copy has to send it.
	memoryMiB int
	process   *process // nil: it is stopped
	// socket shows that a container runs. A container has no process.
	socket net.Listener

	haState string // "": it is not under HA
	// evacuatedFrom is the node to which HA returns it after the maintenance mode.
	evacuatedFrom string
	// failback and group are HA's.
	failback int
	group    string
	// localDisks and devices are as the check of a migration lists them. lacksStorage has nodes.
	localDisks            []object
	devices, lacksStorage []string
	replicas              []string // nodes
	// meanCPU is what the RRD has of the last month, as a share of its CPU; 0: nothing.
	meanCPU float64
}

// process is a QEMU.
type process struct {
	cmd     *exec.Cmd
	monitor string
}

func (c *Cluster) diskOf(isBusy bool) string {
	return filepath.Join(c.dir, fmt.Sprintf("busy-%v.raw", isBusy))
}

const usualMemoryMiB = 32

// fillingOf is the file with which the memory of large guests begins.
func (c *Cluster) fillingOf() string { return filepath.Join(c.dir, "filling") }

func (c *Cluster) consoleOf(vmid int) string {
	return filepath.Join(c.dir, fmt.Sprint(vmid, ".console"))
}

// addGuest starts a VM of one CPU on the first node, after edit has changed it.
func (c *Cluster) addGuest(vmid int, name string, edit func(*guest)) error {
	g := &guest{vmid: vmid, node: c.nodeNames()[0], failback: 1, memoryMiB: usualMemoryMiB}
	g.config = object{"name": name, "memory": "32", "cores": 1, "cpu": "qemu64",
		"net0": "virtio=BC:24:11:00:00:01,bridge=vmbr0,firewall=1", "smbios1": fmt.Sprintf("uuid=5d1f0c3e-0000-4000-8000-%012d", vmid)}
	if edit != nil {
		edit(g)
	}
	_ = os.Remove(c.consoleOf(vmid)) // of an earlier guest, if any
	var err error
	if g.process, err = c.startQEMU(g, g.node); err == nil {
		c.change(func() { c.guests[vmid] = g })
	}
	return err
}

// startQEMU returns when QEMU answers.
func (c *Cluster) startQEMU(g *guest, node string, more ...string) (*process, error) {
	n, err := c.Agents.Node(node)
	if err != nil {
		return nil, err
	}
	scope := filepath.Join(n.Host.MachineCgroup(), "qemu.slice", fmt.Sprint(g.vmid, ".scope"))
	p := &process{monitor: filepath.Join(c.dir, fmt.Sprint(g.vmid, node))}
	args := []string{"sh", "-c", `mkdir -p "$0" && echo $$ > "$0/cgroup.procs" && exec "$@"`, scope,
		"qemu-system-x86_64", "-name", fmt.Sprint(g.config["name"], ",debug-threads=on"),
		"-qmp", fmt.Sprintf("unix:/run/qemu-server/%d.qmp,server=on,wait=off", g.vmid),
		"-smbios", fmt.Sprint("type=1,", g.config["smbios1"]), "-cpu", fmt.Sprint(g.config["cpu"], ",+lahf_lm"),
		"-m", fmt.Sprint(g.memoryMiB), "-accel", "tcg,tb-size=8",
		"-nodefaults", "-display", "none", "-monitor", "unix:" + p.monitor + ",server=on,wait=off",
		"-chardev", "file,id=console,append=on,path=" + c.consoleOf(g.vmid), "-serial", "chardev:console",
		"-drive", "if=virtio,format=raw,readonly=on,file=" + c.diskOf(g.isBusy),
		"-netdev", fmt.Sprintf("tap,id=net0,ifname=tap%di0,script=no,downscript=no", g.vmid), "-device", "virtio-net-pci,netdev=net0,romfile="}
	if g.memoryMiB > usualMemoryMiB {
		args = append(args, "-machine", "memory-backend=ram",
			"-object", fmt.Sprintf("memory-backend-file,id=ram,size=%dM,mem-path=%s,share=off,prealloc=on", g.memoryMiB, c.fillingOf()))
	}
	if g.isPaused || g.isFrozen {
		args = append(args, "-S")
	}
	var complaint strings.Builder
	p.cmd = n.Host.Command(c.ctx, append(args, more...)...)
	p.cmd.Stderr = &complaint
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	if err := retryCheck(c.ctx, 20*time.Second, func() error { _, err := p.askMonitor("info status"); return err }); err != nil {
		p.stop()
		return nil, fmt.Errorf("start guest %d: %w: %s", g.vmid, err, complaint.String())
	}
	return p, nil
}

// askMonitor gives a command to QEMU's monitor.
func (p *process) askMonitor(command string) (string, error) {
	conn, err := net.Dial("unix", p.monitor)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Minute)) // a failure shows when it is used
	if _, err := fmt.Fprintln(conn, command); err != nil {
		return "", err
	}
	var text []byte
	for buf := make([]byte, 4096); bytes.Count(text, []byte("(qemu) ")) < 2; {
		n, err := conn.Read(buf)
		if text = append(text, buf[:n]...); err != nil {
			return string(text), err
		}
	}
	return string(text), nil
}

func (p *process) stop() {
	if p != nil {
		_ = p.cmd.Process.Kill() // fails if it has ended
		_ = p.cmd.Wait()         // says that it was killed
	}
}

// retryCheck repeats a check until it succeeds, and else returns its last error.
func retryCheck(ctx context.Context, limit time.Duration, check func() error) error {
	for end := time.Now().Add(limit); ; time.Sleep(200 * time.Millisecond) {
		if err := check(); err == nil || time.Now().After(end) || ctx.Err() != nil {
			return err
		}
	}
}

// requestedState is the state in which HA keeps the guest.
func (g *guest) requestedState() string {
	if g.process == nil {
		return "stopped"
	}
	return "started"
}
