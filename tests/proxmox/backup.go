package proxmox

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

// backupJob is an entry of jobs.cfg. Without a pool or vmids, it has all guests but the excluded ones.
type backupJob struct {
	id, node, pool  string
	vmids, excluded []int
	isDisabled      bool
	// runsAt is when the scheduler starts it. If it is zero, tests start it as an operator would.
	runsAt time.Time
}

func (j *backupJob) hasAll() bool { return j.pool == "" && len(j.vmids) == 0 }

// includes follows get_included_guests (pve-manager, PVE/VZDump.pm).
func (j *backupJob) includes(g *guest) bool {
	switch {
	case j.node != "" && j.node != g.node:
		return false
	case j.pool != "":
		return j.pool == g.pool
	case j.hasAll():
		return !slices.Contains(j.excluded, g.vmid)
	}
	return slices.Contains(j.vmids, g.vmid)
}

func joinIDs(vmids []int, separator string) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(vmids), "[]"), " ", separator)
}

// describeOptions returns the parameters that the job passes to vzdump.
func (j *backupJob) describeOptions() object {
	options := object{"mode": "snapshot", "storage": "local", "notes-template": "{{guestname}}"}
	for key, value := range map[string]string{"node": j.node, "pool": j.pool, "vmid": joinIDs(j.vmids, ","), "exclude": joinIDs(j.excluded, ",")} {
		if value != "" {
			options[key] = value
		}
	}
	if j.hasAll() {
		options["all"] = 1
	}
	return options
}

// formatCommand follows command_line (pve-guest-common, PVE/VZDump/Common.pm): the options are in random order, and
// the job's ID is missing.
func (j *backupJob) formatCommand() string {
	command := strings.TrimSpace("vzdump " + joinIDs(j.vmids, " "))
	for key, value := range j.describeOptions() {
		if key == "notes-template" {
			value = fmt.Sprintf("'%s'", value)
		}
		if key != "vmid" {
			command += fmt.Sprint(" --", key, " ", value)
		}
	}
	return command + " --quiet 1"
}

// listBackupJobs follows index (pve-manager, PVE/API2/Backup.pm). A disabled job has a next run too.
func (c *Cluster) listBackupJobs(*request) (any, error) {
	jobs := []object{}
	for _, j := range c.backupJobs {
		next := cmp.Or(j.runsAt, time.Now().Add(12*time.Hour).Truncate(time.Hour))
		if !next.After(time.Now()) {
			next = next.AddDate(0, 0, 1)
		}
		o := j.describeOptions()
		o["id"], o["type"], o["enabled"] = j.id, "vzdump", toNumber(!j.isDisabled)
		o["schedule"], o["next-run"] = next.Format("15:04"), next.Unix()
		jobs = append(jobs, o)
	}
	return jobs, nil
}

// listIncludedGuests follows get_volume_backup_included (pve-manager, PVE/API2/Backup.pm), without the volumes.
func (c *Cluster) listIncludedGuests(r *request) (any, error) {
	i := slices.IndexFunc(c.backupJobs, func(j backupJob) bool { return j.id == r.PathValue("id") })
	if i < 0 {
		return nil, &refusal{http.StatusBadRequest, "Parameter verification failed."}
	}
	children := []object{}
	for _, g := range c.listVisible() {
		if c.backupJobs[i].includes(g) {
			children = append(children, object{"id": g.vmid, "type": g.kind(), "name": g.name(), "children": []object{}, "leaf": 1})
		}
	}
	return object{"children": children}, nil
}

// backupRun is a vzdump task. Its methods need Cluster.mu.
type backupRun struct {
	task    *task
	current *guest // locked by it
	ahead   []*guest
	// missed are the guests that had left or were locked when their turn came.
	missed []int
}

// startBackup runs a job on a node, or returns nil if it has nothing to do there. With a timePerGuest of 0, it stays at
// its first guest until advance is called. The caller holds c.mu.
//
// The list of guests is fixed at the start (pve-manager, PVE/API2/VZDump.pm), and sorted by vmid (exec_backup in PVE/VZDump.pm).
func (c *Cluster) startBackup(job backupJob, node string, timePerGuest time.Duration) *backupRun {
	run := &backupRun{}
	var external []int
	for _, g := range c.listAll() {
		if job.includes(g) && g.node == node {
			run.ahead = append(run.ahead, g)
		} else if job.includes(g) {
			external = append(external, g.vmid)
		}
	}
	if cmp.Or(job.node, node) != node || len(run.ahead) == 0 && !job.hasAll() {
		return nil
	}
	run.task = c.addTask(node, "vzdump", "root@pam", 0)
	if len(run.ahead) == 1 {
		run.task.vmid = run.ahead[0].vmid
	}
	run.writeLog("INFO: starting new backup job: %s", job.formatCommand())
	if len(external) > 0 {
		run.writeLog("INFO: skip external VMs: %s", joinIDs(external, ", "))
	}
	c.backupRuns = append(c.backupRuns, run)
	c.continueBackup(run, timePerGuest)
	return run
}

func (c *Cluster) continueBackup(run *backupRun, timePerGuest time.Duration) {
	run.advance()
	if run.current != nil && timePerGuest > 0 {
		time.AfterFunc(timePerGuest, func() { c.change(func() { c.continueBackup(run, timePerGuest) }) })
	}
}

func (r *backupRun) writeLog(format string, args ...any) {
	r.task.log = append(r.task.log, fmt.Sprintf(format, args...))
}

// advance finishes the current guest, and locks the next (exec_backup_task in pve-manager, PVE/VZDump.pm).
func (r *backupRun) advance() {
	if r.current != nil {
		delete(r.current.config, "lock")
		for percent := 1; percent <= 100; percent++ {
			r.writeLog("INFO: %3d%% (%[1]d.0 GiB of 100.0 GiB) in %[1]ds, read: 1.0 GiB/s, write: 1.0 GiB/s", percent)
		}
		r.writeLog("INFO: Finished Backup of VM %d (00:01:40)", r.current.vmid)
		r.current = nil
	}
	for len(r.ahead) > 0 {
		g := r.ahead[0]
		r.ahead = r.ahead[1:]
		r.writeLog("INFO: Starting Backup of VM %d (%s)", g.vmid, g.kind())
		lock, isLocked := g.config["lock"]
		switch {
		case g.node != r.task.node:
			r.writeLog("ERROR: Backup of VM %d failed - unable to find configuration file for VM %[1]d on node '%s'", g.vmid, r.task.node)
		case isLocked:
			r.writeLog("ERROR: Backup of VM %d failed - VM is locked (%s)", g.vmid, lock)
		default:
			r.current, g.config["lock"] = g, "backup"
			return
		}
		r.missed = append(r.missed, g.vmid)
	}
	result := "successfully"
	r.task.status, r.task.ended = "OK", time.Now()
	if len(r.missed) > 0 {
		r.task.status, result = "job errors", "with errors"
	}
	r.writeLog("INFO: Backup job finished %s", result)
}
