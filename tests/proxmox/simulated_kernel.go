package proxmox

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"headroom/agent/host"
	"headroom/bpf"
	"headroom/tests/proxmox/judge"
)

// kernelTick is the step of the simulated counters, and the agents' sampling interval.
const kernelTick = 10 * time.Second

// kernel simulates what an agent reads of its node: the files of /proc and of the containers' cgroups, the sampler,
// and the host's status. Guests share the CPUs in proportion to their demand.
type kernel struct {
	t         *testing.T
	root      string
	memoryMiB int
	// zfsCacheMiB is set before the agent starts.
	zfsCacheMiB int

	mu        sync.Mutex // guards all below; taken after Cluster.mu
	processes map[int]*simulatedProcess
	targets   []bpf.Target
	uptime    time.Duration
	busy      time.Duration
}

type simulatedProcess struct {
	guest               *guest
	usedMiB             int
	since, used, waited time.Duration
}

// writeFile replaces a file atomically.
func (k *kernel) writeFile(name, text string) {
	path := filepath.Join(k.root, name)
	err := writeFile(path+".new", text)
	if err == nil {
		err = os.Rename(path+".new", path)
	}
	if err != nil {
		k.t.Error(err)
	}
}

// overwriteFile is much faster than writeFile. It is for a text that never gets shorter.
func (k *kernel) overwriteFile(name, text string) {
	file, err := os.OpenFile(filepath.Join(k.root, name), os.O_WRONLY|os.O_CREATE, 0o600)
	if err == nil {
		_, err = file.WriteString(text)
		err = errors.Join(err, file.Close())
	}
	if err != nil {
		k.t.Error(err)
	}
}

// cgroupOf follows update_lxc_config (pve-container, PVE/LXC.pm).
func cgroupOf(g *guest) string { return fmt.Sprint("sys/fs/cgroup/lxc/", g.vmid) }

func (k *kernel) startProcess(g *guest, pid int, commandLine string) *process {
	k.mu.Lock()
	defer k.mu.Unlock()
	p := &simulatedProcess{guest: g, usedMiB: g.usedMiB, since: k.uptime}
	k.processes[pid] = p
	directory := fmt.Sprint("proc/", pid)
	if g.isContainer {
		directory = cgroupOf(g)
		k.writeMemoryFiles(p)
		k.writeCPUFiles(p)
	} else {
		k.writeFile(directory+"/cmdline", commandLine)
	}
	k.writeSockets()
	return &process{pid: pid, kill: func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		delete(k.processes, pid)
		k.writeSockets()
		if err := os.RemoveAll(filepath.Join(k.root, directory)); err != nil {
			k.t.Error(err)
		}
	}}
}

func (k *kernel) writeSockets() {
	text := "Num RefCount Protocol Flags Type St Inode Path\n"
	for pid, p := range k.processes {
		path := fmt.Sprintf("/var/run/qemu-server/%d.qmp", p.guest.vmid)
		if p.guest.isContainer {
			path = fmt.Sprintf("@/var/lib/lxc/%d/command", p.guest.vmid)
		}
		text += fmt.Sprintf("0: 00000002 00000000 00010000 0001 01 %d %s\n", pid, path)
	}
	k.writeFile("proc/net/unix", text)
}

// writeMemoryFiles lets the page cache fill half of the rest of a container's limit.
func (k *kernel) writeMemoryFiles(p *simulatedProcess) {
	used, cache := p.usedMiB<<20, (p.guest.memoryMiB-p.usedMiB)<<19
	k.writeFile(cgroupOf(p.guest)+"/memory.current", fmt.Sprintln(used+cache))
	k.writeFile(cgroupOf(p.guest)+"/memory.stat", fmt.Sprintf("anon %d\nfile %d\ninactive_file %[2]d\nactive_file 0\npgmajfault 0\n", used, cache))
}

func (k *kernel) writeCPUFiles(p *simulatedProcess) {
	const averages = "avg10=0.00 avg60=0.00 avg300=0.00"
	stalled := p.waited.Microseconds() / int64(p.guest.cores)
	k.overwriteFile(cgroupOf(p.guest)+"/cpu.stat", fmt.Sprintln("usage_usec", p.used.Microseconds()))
	k.overwriteFile(cgroupOf(p.guest)+"/cpu.pressure", fmt.Sprintf("some %s total=%d\nfull %[1]s total=%[2]d\n", averages, stalled))
}

// advance adds a tick to the counters. The caller holds Cluster.mu.
func (k *kernel) advance() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.uptime += kernelTick
	demands, total := map[*simulatedProcess]float64{}, 0.0
	for pid, p := range k.processes {
		if g := p.guest; g.process != nil && g.process.pid == pid { // else it is the destination of a copy
			demands[p] = g.meanCPU * float64(g.cores)
			total += demands[p]
		}
	}
	for p, cores := range demands {
		wanted := time.Duration(cores * float64(kernelTick))
		granted := time.Duration(float64(wanted) * min(1, judge.NodeCores/total))
		p.used += granted
		p.waited += wanted - granted
		k.busy += granted
		if p.guest.isContainer {
			k.writeCPUFiles(p)
		}
	}
}

// Status implements agent.HostReader.
func (k *kernel) Status() (host.Status, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	free := k.memoryMiB - judge.OwnMiB - k.zfsCacheMiB
	for _, p := range k.processes {
		free -= p.usedMiB
	}
	status := host.Status{
		CPU:    host.CPU{Online: judge.NodeCores, Threads: judge.NodeCores, Cores: judge.NodeCores, Busy: k.busy},
		Memory: host.Memory{TotalMiB: float64(k.memoryMiB), CapacityMiB: float64(k.memoryMiB), AvailableMiB: float64(max(0, free))},
	}
	if k.zfsCacheMiB > 0 {
		const watermarkMiB = 64 // part of arc_sys_free, which no API shows
		status.Memory.ZFSCacheMiB, status.Memory.ZFSKeptMiB = float64(k.zfsCacheMiB), float64(k.memoryMiB/16+watermarkMiB)
	}
	return status, nil
}

// The other methods implement agent.Sampler.

func (k *kernel) Tier() bpf.Tier                 { return "simulated" }
func (k *kernel) FailedTiers() []bpf.TierFailure { return nil }
func (k *kernel) Cost() bpf.Cost                 { return bpf.Cost{} }

func (k *kernel) SetTargets(targets []bpf.Target) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.targets = targets
	return nil
}

func (k *kernel) Sample(samples []bpf.Sample) ([]bpf.Sample, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, target := range k.targets {
		s := bpf.Sample{ID: target.ID, PID: target.PID, At: k.uptime, Reason: "gone"}
		if p := k.processes[target.PID]; p != nil {
			s.Valid, s.Reason, s.Since = true, "", p.since
			s.VCPU, s.VCPUWait, s.Wait, s.RSS = p.used, p.waited, p.waited, uint64(p.usedMiB)<<20
		}
		samples = append(samples, s)
	}
	return samples, nil
}
