package proxmox

import (
	"context"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	backupTask = "vzdump"
	// maxBackupLogs bounds the logs that are read. Only one task of a node works at a time, and the others wait for it.
	maxBackupLogs = 8
)

// backupRun is a running task of vzdump. That lists the node's guests once, and then takes them by ascending vmid.
// Only its log tells which they are.
type backupRun struct {
	task  string
	lines int // of its log that were read
	// guests are all until the task has got the node's lock, and logged its command line.
	guests selection
	// nextVMID is the lowest that it has not finished.
	nextVMID int
}

var (
	backupCommand = regexp.MustCompile(`^INFO: starting new backup job: vzdump([ \d]*)(.*)`)
	shellWord     = regexp.MustCompile(`(?:'[^']*'|\\.|[^\s'])+`)
	backupStep    = regexp.MustCompile(`^(INFO: Starting|INFO: Finished|ERROR:) Backup of VM (\d{1,9}) `)
)

func (r *backupRun) addLine(line string) {
	r.lines++
	if step := backupStep.FindStringSubmatch(line); step != nil {
		r.nextVMID, _ = strconv.Atoi(step[2])
		if step[1] != "INFO: Starting" {
			r.nextVMID++
		}
	} else if command := backupCommand.FindStringSubmatch(line); command != nil && len(r.guests.VMIDs) == 0 {
		r.guests.VMIDs = parseIDList(command[1])
		words := shellWord.FindAllString(command[2], -1)
		for i := 0; i+1 < len(words); i += 2 {
			switch value := strings.Trim(words[i+1], "'"); words[i] {
			case "--exclude":
				r.guests.Excluded = parseIDList(value)
			case "--pool":
				r.guests.Pool = word(value)
			}
		}
	}
}

// hasAhead reports whether the task has yet to finish a guest. A pool without a job for this node may have any guest.
func (r *backupRun) hasAhead(vmid word, node string, s *backupSchedule) bool {
	if id, _ := strconv.Atoi(string(vmid)); id < r.nextVMID {
		return false
	}
	listsMembers := func(job backupJob) bool {
		return job.Pool == r.guests.Pool && (job.Node == "" || string(job.Node) == node)
	}
	return r.guests.includes(vmid, s.pools[vmid]) || r.guests.Pool != "" && !slices.ContainsFunc(s.jobs, listsMembers)
}

// fetchBackupRuns reads the new lines of each running task.
func (m *Manager) fetchBackupRuns(ctx context.Context, node string) (runs []backupRun, _ error) {
	tasks, err := getFromAPI[[]task](ctx, m, "/nodes/"+url.PathEscape(node)+"/tasks?source=active&typefilter="+backupTask)
	known, _ := m.protection.runs.Last()
	for _, t := range tasks {
		if t.Type != backupTask || t.Ended != 0 {
			continue
		}
		run := backupRun{task: t.ID, guests: selection{All: 1, VMIDs: parseIDList(string(t.VMID))}}
		if i := slices.IndexFunc(known, func(r backupRun) bool { return r.task == t.ID }); i >= 0 {
			run = known[i]
		}
		if len(runs) < maxBackupLogs {
			m.fetchLogLines(ctx, taskPath(node, t.ID), run.lines, run.addLine) // without its end, more guests wait
		}
		runs = append(runs, run)
	}
	return runs, err
}
