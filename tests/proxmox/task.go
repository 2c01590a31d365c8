package proxmox

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// task is a worker of a node.
type task struct {
	node, kind, user string
	vmid, pid        int
	begun, ended     time.Time
	status           string // "": it runs
}

func (t *task) upid() string {
	return fmt.Sprintf("UPID:%s:%08X:%08X:%08X:%s:%d:%s:", t.node, t.pid, t.pid, t.begun.Unix(), t.kind, t.vmid, t.user)
}

// haRound is how long HA takes to act on a request. The real one takes up to twenty seconds.
const haRound = 7 * time.Second

// startTask runs work in the background. The caller holds c.mu, and work does not.
func (c *Cluster) startTask(g *guest, kind, user string, work func() error) *task {
	t := &task{node: g.node, kind: kind, user: user, vmid: g.vmid, pid: 4000 + len(c.tasks), begun: time.Now()}
	c.tasks = append(c.tasks, t)
	c.working.Go(func() {
		status := "OK"
		if err := work(); err != nil {
			status = err.Error()
		}
		c.change(func() { t.status, t.ended = status, time.Now() })
	})
	return t
}

// startMigration begins a move as the API does: for a guest under HA, it only files a request. The caller holds c.mu.
func (c *Cluster) startMigration(g *guest, to, user string, withDisks bool) *task {
	if g.haState == "" {
		return c.startTask(g, "qmigrate", user, func() error { return c.migrate(g, to, withDisks) })
	}
	c.working.Go(func() {
		time.Sleep(haRound)
		c.change(func() { g.haState = "migrate" })
		time.Sleep(haRound)
		c.change(func() {
			c.startTask(g, "qmigrate", "root@pam", func() error {
				defer c.change(func() { g.haState = "started" })
				return c.migrate(g, to, true)
			})
		})
	})
	return c.startTask(g, "hamigrate", user, func() error { return nil })
}

// migrate copies the guest. Its configuration moves when the copy is complete, and then it is resumed.
func (c *Cluster) migrate(g *guest, to string, withDisks bool) error {
	var s state
	var old *process
	c.change(func() {
		s, old, g.config["lock"], c.failure = c.state, g.process, "migrate", ""
		if old == nil {
			g.node, c.coldMoves = to, c.coldMoves+1
		}
	})
	defer c.change(func() { delete(g.config, "lock") })
	hasDisk := slices.ContainsFunc(g.localDisks, func(d object) bool { return d["cdrom"] == 0 })
	if old == nil {
		return nil
	} else if hasDisk && !withDisks {
		return errors.New("migration aborted")
	}
	socket := filepath.Join(c.dir, fmt.Sprint(g.vmid, ".migrate"))
	next, err := c.startQEMU(g, to, "-S", "-incoming", "unix:"+socket)
	if err != nil {
		return err
	}
	if time.Sleep(s.copyTime); s.failure != "" {
		next.stop()
		return errors.New(s.failure)
	}
	_, err = old.askMonitor("migrate unix:" + socket)
	err = errors.Join(err, retryCheck(c.ctx, time.Minute, func() error {
		if status, err := next.askMonitor("info status"); err != nil || strings.Contains(status, "inmigrate") {
			return errors.Join(errors.New("the copy has not ended"), err)
		}
		return nil
	}))
	if err != nil {
		next.stop()
		return err
	}
	c.change(func() { g.node, g.process, g.isPaused = to, next, g.isPaused || s.resumeFails })
	defer old.stop()
	if s.resumeFails {
		return errors.New("migration problems")
	}
	_, err = next.askMonitor("cont")
	return err
}
