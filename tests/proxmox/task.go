package proxmox

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"
)

// task is a worker of a node.
type task struct {
	node, kind, user string
	vmid, pid        int
	begun, ended     time.Time
	status           string // "": it runs
	log              []string
	isStopped        bool
	// copied is how long QEMU took for the memory.
	copied time.Duration
}

func (t *task) upid() string {
	return fmt.Sprintf("UPID:%s:%08X:%08X:%08X:%s:%s:%s:", t.node, t.pid, t.pid, t.begun.Unix(), t.kind, t.id(), t.user)
}

// id is empty unless the task is about one guest.
func (t *task) id() string {
	if t.vmid == 0 {
		return ""
	}
	return fmt.Sprint(t.vmid)
}

func (c *Cluster) addTask(node, kind, user string, vmid int) *task {
	t := &task{node: node, kind: kind, user: user, vmid: vmid, pid: 4000 + len(c.tasks), begun: time.Now()}
	c.tasks = append(c.tasks, t)
	return t
}

// describe returns the entry in a list of tasks. Once a task has ended, the name of its token has a field of its own.
func (t *task) describe() object {
	o := object{"upid": t.upid(), "node": t.node, "type": t.kind, "id": t.id(), "user": t.user, "pid": t.pid, "pstart": t.pid,
		"starttime": t.begun.Unix(), "status": cmp.Or(t.status, "RUNNING")}
	if t.status != "" {
		o["endtime"] = t.ended.Unix()
		if user, name, isToken := strings.Cut(t.user, "!"); isToken {
			o["user"], o["tokenid"] = user, name
		}
	}
	return o
}

// writeLog adds a line to the log of a task. It reports whether the task was told to stop.
func (c *Cluster) writeLog(t *task, format string, args ...any) (isStopped bool) {
	c.change(func() {
		t.log, isStopped = append(t.log, time.Now().Format(time.DateTime+" ")+fmt.Sprintf(format, args...)), t.isStopped
	})
	return isStopped
}

// errKilled ends a task that neither cleans up nor writes its result. Proxmox VE kills a task five seconds after its stop.
var errKilled = errors.New("killed")

// startTask runs work in the background. The caller holds c.mu, and work does not. The status of a task that fails has no reason.
func (c *Cluster) startTask(g *guest, kind, user string, work func(*task) error) *task {
	t := c.addTask(g.node, kind, user, g.vmid)
	c.working.Go(func() {
		status := "OK"
		if err := work(t); errors.Is(err, errKilled) {
			status = "unexpected status"
		} else if err != nil {
			status = "migration problems"
			c.writeLog(t, "ERROR: %v", err)
			c.writeLog(t, "ERROR: migration finished with problems (duration 00:00:09)")
		}
		c.change(func() { t.status, t.ended = status, time.Now() })
	})
	return t
}

// startMigration begins a move as the API does: for a guest under HA, it only files a request. The caller holds c.mu.
func (c *Cluster) startMigration(g *guest, to, user string, withDisks bool) *task {
	if g.haState == "" {
		return c.startTask(g, g.migrationTask(), user, func(t *task) error { return c.migrate(t, g, to, withDisks) })
	}
	c.afterRound(func() { c.acceptHARequest(g, to) })
	return c.startTask(g, "hamigrate", user, func(*task) error { return nil })
}

func (g *guest) migrationTask() string {
	if g.isContainer {
		return "vzmigrate"
	}
	return "qmigrate"
}

// migrate locks a guest, and migrates it.
func (c *Cluster) migrate(t *task, g *guest, to string, withDisks bool) error {
	err := c.awaitSync(g)
	c.change(func() {
		if err = cmp.Or(err, c.checkGuest(g)); err == nil {
			g.config["lock"] = "migrate"
		}
	})
	if err != nil {
		return err
	}
	if g.isContainer {
		return c.migrateContainer(g, to)
	}

	removeBitmap, err := c.trackWrites(t, g, to)
	if err == nil {
		err = c.replicateForMigration(g, to)
	}
	if err == nil {
		err = c.migrateVM(t, g, to, withDisks)
	} else {
		c.change(func() { delete(g.config, "lock") })
	}
	if err != nil && !errors.Is(err, errKilled) {
		removeBitmap()
	}
	return err
}

// moveConfig makes a guest belong to another node. The caller holds c.mu.
func (c *Cluster) moveConfig(g *guest, to string) {
	if c.onArrival != nil {
		c.onArrival(g, to)
	}
	g.reverseReplication(to)
	g.node = to
}

// migrateVM copies a locked VM. Its configuration moves when the copy is complete, and then it is resumed.
func (c *Cluster) migrateVM(t *task, g *guest, to string, withDisks bool) error {
	var s state
	var old *process
	c.change(func() {
		s, old, c.failure = c.state, g.process, ""
		if old == nil {
			c.moveConfig(g, to)
			c.coldMigrations++
		}
	})
	if !s.keepsLock {
		defer c.change(func() { delete(g.config, "lock") })
	}
	if old == nil {
		return nil
	}
	arrived, err := c.copyVolumes(t, g, to, withDisks)
	if err != nil {
		return err
	}
	socket := filepath.Join(c.dir, fmt.Sprint(g.vmid, ".migrate"))
	c.writeLog(t, "starting VM %d on remote node '%s'", g.vmid, to)
	if s.startFailure != "" {
		c.writeLog(t, "[%s] %s", to, s.startFailure)
		return errors.New("online migrate failure - remote command failed with exit code 255")
	}
	next, err := c.machines.startVM(g, to, "-S", "-incoming", "unix:"+socket)
	if err != nil {
		return err
	}
	switch time.Sleep(s.copyTime); {
	case s.failure != "":
		c.writeLog(t, "migration status error: failed - %s", s.failure)
		err = errors.New("online migrate failure - aborting")
	case s.endsGuest != 0:
		_ = old.cmd.Process.Signal(s.endsGuest) // it runs
		_ = old.cmd.Wait()                      // its status is for the agent to find
		c.change(func() { g.process = nil })
		c.writeLog(t, "query migrate failed: VM %d not running", g.vmid)
		err = errors.New("online migrate failure - too many query migrate failures - aborting")
	case s.killsTask:
		err = errKilled
	case s.stalls:
		err = c.writeStalledLog(t)
	default:
		err = c.machines.copyMemory(t, old, next, socket, s.linkSpeed)
	}
	if err != nil {
		next.stop()
		return c.abortCopy(t, to, arrived, err)
	}
	c.change(func() {
		c.moveConfig(g, to)
		g.localDisks, g.process, g.isPaused = arrived, next, g.isPaused || s.resumeFails
	})
	defer old.stop()
	if s.resumeFails {
		return errors.New("tunnel replied 'ERR: resume failed' to command 'resume'")
	}
	if !g.isPaused && !g.isFrozen {
		err = c.machines.resumeVM(next)
	}
	return err
}

// abortCopy returns how a failed task ends. One that was stopped is killed before it has removed its copies of the volumes.
func (c *Cluster) abortCopy(t *task, to string, copies []object, cause error) error {
	isStopped := c.writeLog(t, "ERROR: %v", cause)
	if !isStopped && !errors.Is(cause, errKilled) {
		return cause
	}
	c.change(func() {
		c.killsTask = false
		for _, disk := range copies {
			c.leftovers[volume{to, fmt.Sprint(disk["volid"])}] = true
		}
	})
	return errKilled
}

// writeStalledLog writes the log of a copy that does not converge, and copies nothing. The allowed downtime is doubled as soon as
// Proxmox VE could do it.
func (c *Cluster) writeStalledLog(t *task) error {
	for allowed := 400 * time.Millisecond; allowed < time.Second; allowed *= 2 {
		c.writeLog(t, "auto-increased downtime to continue migration: %d ms", allowed.Milliseconds())
		for end := time.Now().Add(6 * allowed); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
			if c.writeLog(t, "migration active, transferred 1.7 GiB of 32.5 MiB VM-state, 30.3 MiB/s, VM dirties lots of memory: 31.0 MiB/s") {
				return errors.New("online migrate failure - interrupted by signal")
			}
		}
	}
	return errors.New("the stand-in would now allow a downtime of 1600 ms")
}
