package proxmox

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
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
	// readsSince is when it began to read steadily from scsi0, and readsUntil when that storage began to hang. Both may be zero.
	readsSince, readsUntil time.Time
	// hasIOError is why it is paused.
	hasIOError bool
	// memoryMiB beyond the usual is filled, so that a copy has to send it.
	memoryMiB int
	process   *process // nil: it is stopped
	// usedMiB is the memory in use. For a container, memoryMiB is only its limit.
	usedMiB     int
	cores       int
	isContainer bool
	snapshots   []string // of a container
	pool        string

	haState string // "": it is not under HA
	// isIgnored is true for a resource that HA leaves alone. Its haState is then empty.
	isIgnored bool
	// refusesShutdown means that it does not react to the power button.
	refusesShutdown bool
	// shutdownTime is how long it goes on running after that button.
	shutdownTime time.Duration
	// haTarget is the node to which HA is migrating it.
	haTarget string
	// isRestarting is true while HA has a container shut down for a migration, and after the failure of its node.
	isRestarting        bool
	roundsUntilRecovery int
	// After a recovery, it may lack its disks or have those of an old replica. startFailure is why it has stayed down.
	lacksDisks, hasOldData bool
	startFailure           error
	// evacuatedFrom is the node to which HA returns it after the maintenance mode.
	evacuatedFrom string
	// failback and group are HA's.
	failback int
	group    string
	// lacksAutoRebalance is the flag auto-rebalance=0 of its HA resource.
	lacksAutoRebalance bool
	// localDisks and devices are as the check of a migration lists them. lacksStorage has nodes.
	localDisks            []object
	devices, lacksStorage []string
	replicas              []string               // nodes
	jobs                  map[string]*replicaJob // by node; see findJob
	// meanCPU is what the RRD has of the last month, as a share of its CPU; 0: nothing.
	meanCPU float64
	// The RRD varies by dailySwing of that mean, has peakCPU as its maximum, and is empty before createdAt.
	dailySwing, peakCPU float64
	createdAt           time.Time
	// ownPressure is the CPU pressure that it has at any time, in percent.
	ownPressure float64
	// hasPredecessor means that an equal guest ran on its node until then.
	hasPredecessor bool
	uptime         time.Duration
	// reusesID means that the RRD has the rows of a deleted guest before createdAt.
	reusesID bool
	// It ran on formerNode until movedAt.
	formerNode string
	movedAt    time.Time
	// A VM's usedMiB are resident. KSM saves mergedMiB of them, and its balloon driver calls freedMiB of them free.
	mergedMiB, freedMiB int
	// cacheMiBPerDay is how fast its page cache has been filling.
	cacheMiBPerDay int
}

// machines run the guests.
type machines interface {
	// startVM passes further arguments to QEMU.
	startVM(g *guest, node string, more ...string) (*process, error)
	startContainer(g *guest) (*process, error)
	// copyMemory copies at a speed in bytes/s, and writes its progress to the task's log.
	copyMemory(t *task, from, to *process, socket string, speed float64) error
	resumeVM(p *process) error
}

// process is a QEMU, or the init of a container.
type process struct {
	pid  int
	kill func()
	// hasBitmap is true while QEMU tracks the writes to the replicated disk, for a migration.
	hasBitmap bool
	// Only a real QEMU has these.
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
	g := &guest{vmid: vmid, node: c.nodeNames()[0], cores: 1, usedMiB: 30, failback: 1, memoryMiB: usualMemoryMiB}
	g.config = object{"name": name, "memory": "32", "cores": 1, "cpu": "qemu64",
		"net0": "virtio=BC:24:11:00:00:01,bridge=vmbr0,firewall=1", "smbios1": fmt.Sprintf("uuid=5d1f0c3e-0000-4000-8000-%012d", vmid)}
	if edit != nil {
		edit(g)
	}
	_ = os.Remove(c.consoleOf(vmid)) // of an earlier guest, if any
	var err error
	if g.process, err = c.machines.startVM(g, g.node); err == nil {
		c.change(func() { c.guests[vmid] = g })
	}
	return err
}

func (p *process) stop() {
	if p != nil {
		p.kill()
	}
}

func (g *guest) stop() {
	g.process.stop()
	g.process = nil
}

func (g *guest) name() string {
	if g.isContainer {
		return fmt.Sprint(g.config["hostname"])
	}
	return fmt.Sprint(g.config["name"])
}

func (g *guest) kind() string {
	if g.isContainer {
		return "lxc"
	}
	return "qemu"
}

func (g *guest) serviceID() string {
	if g.isContainer {
		return fmt.Sprint("ct:", g.vmid)
	}
	return fmt.Sprint("vm:", g.vmid)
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
	if g.process == nil && !g.isRestarting {
		return "stopped"
	}
	return "started"
}

// inventPID returns a new ID above those of all real processes.
func (c *Cluster) inventPID() int { return 1<<22 + int(c.inventedPIDs.Add(1)) }
