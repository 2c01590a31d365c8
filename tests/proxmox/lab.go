package proxmox

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// labMachines runs VMs as real processes on the hosts of a lab.
type labMachines struct{ *Cluster }

// inCgroup is a script that runs its arguments in the cgroup $0.
const inCgroup = `mkdir -p "$0" && echo $$ > "$0/cgroup.procs" && exec "$@"`

// startContainer only opens the socket by which LXC shows that a container runs. It has no process or cgroup.
func (c labMachines) startContainer(g *guest) (*process, error) {
	socket, err := c.hostOf(g.node).ListenUnix(fmt.Sprintf("@/var/lib/lxc/%d/command", g.vmid))
	if err != nil {
		return nil, err
	}
	return &process{pid: c.inventPID(), kill: func() { _ = socket.Close() }}, nil // it has no connections
}

func killProcess(cmd *exec.Cmd) {
	_ = cmd.Process.Kill() // fails if it has ended
	_ = cmd.Wait()         // says that it was killed
}

func (labMachines) resumeVM(p *process) error {
	_, err := p.askMonitor("cont")
	return err
}

// startVM returns when QEMU answers.
func (c labMachines) startVM(g *guest, node string, more ...string) (*process, error) {
	host := c.hostOf(node)
	scope := filepath.Join(host.MachineCgroup(), "qemu.slice", fmt.Sprint(g.vmid, ".scope"))
	p := &process{monitor: filepath.Join(c.dir, fmt.Sprint(g.vmid, node))}
	args := []string{"sh", "-c", inCgroup, scope,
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
	p.cmd = host.Command(c.ctx, append(args, more...)...)
	p.cmd.Stderr = &complaint
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	p.pid, p.kill = p.cmd.Process.Pid, func() { killProcess(p.cmd) }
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

// copyMemory lets QEMU copy at a speed, and writes what it says to the log.
func (c labMachines) copyMemory(t *task, from, to *process, socket string, speed float64) error {
	_, errSpeed := from.askMonitor(fmt.Sprintf("migrate_set_parameter max-bandwidth %.0fB", cmp.Or(speed, 16<<30)))
	c.writeLog(t, "start migrate command to unix:%s", socket)
	_, err := from.askMonitor("migrate -d unix:" + socket)
	for err = errors.Join(err, errSpeed); err == nil; {
		time.Sleep(time.Second)
		var status string
		status, err = from.askMonitor("info migrate")
		read := func(name string) float64 {
			found := append(regexp.MustCompile(`(?m)^`+name+`: ([\d.]+)`).FindStringSubmatch(status), "", "")
			value, _ := strconv.ParseFloat(found[1], 64) // 0 while the copy begins
			return value
		}
		sent, total := read("transferred ram")/1024, read("total ram")/1024
		switch {
		case strings.Contains(status, "status: completed"):
			c.change(func() { t.copied = time.Duration(read("total time")) * time.Millisecond })
			c.writeLog(t, "average migration speed: %.1f MiB/s - downtime %.0f ms", 1000*total/max(1, read("total time")), read("downtime"))
			c.writeLog(t, "migration completed, transferred %.1f MiB VM-state", sent)
			c.writeLog(t, "migration status: completed")
			return retryCheck(c.ctx, time.Minute, func() error {
				if status, err := to.askMonitor("info status"); err != nil || strings.Contains(status, "inmigrate") {
					return errors.Join(errors.New("the copy has not arrived"), err)
				}
				return nil
			})
		case strings.Contains(status, "status: failed"):
			return errors.New("online migrate failure - aborting")
		}
		if c.writeLog(t, "migration active, transferred %.1f MiB of %.1f MiB VM-state, %.1f MiB/s", sent, total, read("throughput")/8) {
			_, err = from.askMonitor("migrate_cancel")
			return errors.Join(errors.New("online migrate failure - interrupted by signal"), err)
		}
	}
	return err
}
