package proxmox

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"
)

const (
	// syncInterval is the default schedule, */15.
	syncInterval = 15 * time.Minute
	syncTime     = 4 * time.Second
	// syncLockWait is how long a migration waits for a running sync (guest_migration_lock in pve-container,
	// PVE/API2/LXC.pm).
	syncLockWait = 10 * time.Second
)

// replicaJob is the state of a guest's replication to one node.
type replicaJob struct {
	lastSync, lastTry time.Time // zero: never
	failures          int
	// defect makes every run fail, including that of a migration.
	defect       string
	isDisabled   bool
	runningUntil time.Time
}

// findJob returns the job for one of g.replicas. It is healthy unless a test has changed it.
func (g *guest) findJob(target string) *replicaJob {
	if g.jobs == nil {
		g.jobs = map[string]*replicaJob{}
	}
	if g.jobs[target] == nil {
		g.jobs[target] = &replicaJob{lastSync: time.Now(), lastTry: time.Now()}
	}
	return g.jobs[target]
}

// findNextSync follows job_status (pve-guest-common, PVE/ReplicationState.pm). The zero time means that none is due.
func (j *replicaJob) findNextSync(isTargetOffline bool) time.Time {
	switch {
	case j.failures == 0:
		return j.lastTry.Truncate(syncInterval).Add(syncInterval)
	case isTargetOffline:
		return time.Time{}
	case j.failures <= 3:
		return j.lastTry.Add(time.Duration(j.failures) * 5 * time.Minute)
	}
	return j.lastTry.Add(30 * time.Minute)
}

func (j *replicaJob) describeFailure() string {
	if j.defect != "" {
		return j.defect
	}
	return "command '/usr/bin/ssh -- pvesr prepare-local-job' failed: exit code 255"
}

func (j *replicaJob) run(isTargetOffline bool) error {
	j.lastTry = time.Now()
	if j.defect != "" || isTargetOffline {
		j.failures++
		return errors.New(j.describeFailure())
	}
	j.lastSync, j.failures = time.Now(), 0
	return nil
}

// runDueReplication is the part of pvescheduler.
func (c *Cluster) runDueReplication() {
	for _, g := range c.listAll() {
		for _, target := range g.replicas {
			j := g.findJob(target)
			next := j.findNextSync(c.offline[target])
			isDue := !j.isDisabled && !next.IsZero() && time.Now().After(next) && time.Now().After(j.runningUntil)
			if isDue && !c.offline[g.node] && g.config["lock"] != "migrate" && j.run(c.offline[target]) == nil {
				j.runningUntil = time.Now().Add(syncTime)
			}
		}
	}
}

func (g *guest) describeJob(index int) object {
	target := g.replicas[index]
	o := object{"id": fmt.Sprint(g.vmid, "-", index), "type": "local", "guest": g.vmid, "jobnum": index, "source": g.node, "target": target}
	if g.findJob(target).isDisabled {
		o["disable"] = 1
	}
	return o
}

func (c *Cluster) listReplication(*request) (any, error) {
	jobs := []object{}
	for _, g := range c.listVisible() {
		for i := range g.replicas {
			jobs = append(jobs, g.describeJob(i))
		}
	}
	return jobs, nil
}

// listReplicationStatus follows status (pve-manager, PVE/API2/Replication.pm).
func (c *Cluster) listReplicationStatus(r *request) (any, error) {
	jobs := []object{}
	for _, g := range c.listVisible() {
		isWanted := g.node == r.PathValue("node") && (!r.Form.Has("guest") || r.FormValue("guest") == fmt.Sprint(g.vmid))
		for i, target := range g.replicas {
			if !isWanted || target == g.node {
				continue
			}
			j, o := g.findJob(target), g.describeJob(i)
			maps.Copy(o, object{"vmtype": g.kind(), "fail_count": j.failures, "duration": syncTime.Seconds(),
				"last_sync": max(0, j.lastSync.Unix()), "last_try": max(0, j.lastTry.Unix()), "next_sync": max(0, j.findNextSync(c.offline[target]).Unix())})
			if j.failures > 0 {
				o["error"] = j.describeFailure()
			}
			if time.Now().Before(j.runningUntil) {
				o["pid"] = 3000 + g.vmid
			}
			jobs = append(jobs, o)
		}
	}
	return jobs, nil
}

// awaitSync waits for the lock that a running sync holds.
func (c *Cluster) awaitSync(g *guest) error {
	var wait time.Duration
	c.change(func() {
		for _, j := range g.jobs {
			wait = max(wait, time.Until(j.runningUntil))
		}
	})
	time.Sleep(min(wait, syncLockWait))
	if wait > syncLockWait {
		return fmt.Errorf("can't lock file '/var/lock/pve-manager/pve-migrate-%d' - got timeout", g.vmid)
	}
	return nil
}

// replicateForMigration runs the job to the destination, even a disabled one (handle_replication in qemu-server,
// PVE/QemuMigrate.pm; phase1 in pve-container, PVE/LXC/Migrate.pm).
func (c *Cluster) replicateForMigration(g *guest, to string) (err error) {
	c.change(func() {
		if slices.Contains(g.replicas, to) {
			err = g.findJob(to).run(c.offline[to])
		}
	})
	return err
}

// trackWrites follows handle_replication and cleanup_bitmaps (qemu-server, PVE/QemuMigrate.pm). A task only removes a bitmap
// that it has added itself. Otherwise the bitmap lasts as long as the source's QEMU.
func (c *Cluster) trackWrites(t *task, g *guest, to string) (removeBitmap func(), err error) {
	var source *process
	var hadBitmap bool
	c.change(func() {
		if g.process != nil && slices.Contains(g.replicas, to) {
			source, hadBitmap = g.process, g.process.hasBitmap
			source.hasBitmap = true
		}
	})
	if source == nil {
		return func() {}, nil
	}

	c.writeLog(t, "scsi0: start tracking writes using block-dirty-bitmap 'repl_scsi0'")
	if hadBitmap {
		return func() {}, fmt.Errorf("VM %d qmp command 'block-dirty-bitmap-add' failed - Bitmap already exists: repl_scsi0", g.vmid)
	}
	return func() {
		c.writeLog(t, "scsi0: removing block-dirty-bitmap 'repl_scsi0'")
		c.change(func() { source.hasBitmap = false })
	}, nil
}

// reverseReplication follows switch_replication_job_target (pve-guest-common, PVE/ReplicationConfig.pm). After a forced
// migration to a node without a replica, all jobs fail (prepare in qemu-server, PVE/QemuMigrate.pm).
func (g *guest) reverseReplication(to string) {
	i := slices.Index(g.replicas, to)
	if i < 0 {
		for _, target := range g.replicas {
			g.findJob(target).defect = "No common base snapshot on volume(s)"
		}
		return
	}
	job := g.findJob(to)
	delete(g.jobs, to)
	g.replicas[i], g.jobs[g.node] = g.node, job
}

// analyzeSchedule follows PVE/API2/Cluster/Jobs.pm, for the only schedule that the mock has.
func (*Cluster) analyzeSchedule(r *request) (any, error) {
	start, errStart := strconv.ParseInt(r.FormValue("starttime"), 10, 64)
	count, errCount := strconv.Atoi(r.FormValue("iterations"))
	if errStart != nil || errCount != nil || count > 100 {
		return nil, newServerError("parameter verification failed")
	}

	var runs []object
	for at := time.Unix(start, 0).Truncate(syncInterval); len(runs) < count; {
		at = at.Add(syncInterval)
		runs = append(runs, object{"timestamp": at.Unix(), "utc": at.UTC().Format(time.ANSIC)})
	}
	return runs, nil
}
