package proxmox

import (
	"cmp"
	"context"
	"net/url"
	"strings"
	"time"

	"headroom/agent/safety"
)

// replicationJob is the status of a job, which only the node of its guest has.
type replicationJob struct {
	ID         word         `json:"id"`
	Guest      word         `json:"guest"`
	Target     word         `json:"target"`
	IsDisabled strictNumber `json:"disable"`
	Remove     word         `json:"remove_job"`
	Schedule   word         `json:"schedule"`
	LastSync   number       `json:"last_sync"`
	NextSync   number       `json:"next_sync"`
	Failures   strictNumber `json:"fail_count"`
	Error      word         `json:"error"`
	PID        number       `json:"pid"` // while it runs
}

const (
	// maxOutageFailures is how often an outage of the target can make a job fail. Proxmox VE does not retry while
	// that node is offline, so further failures have another cause.
	maxOutageFailures = 3
	// sshFailure is in the error of a run that has lost its connection, or got none.
	sshFailure = "exit code 255"
)

func (j *replicationJob) findState() safety.ReplicaState {
	switch {
	case j.Remove != "":
		return safety.ReplicaRemoving
	case j.IsDisabled != 0:
		return safety.ReplicaDisabled
	case j.Failures > maxOutageFailures, j.Failures > 0 && (j.LastSync == 0 || !strings.Contains(string(j.Error), sshFailure)):
		return safety.ReplicaFailing
	case j.Failures > 0:
		return safety.ReplicaInterrupted
	case j.Error != "": // its failures are not counted
		return safety.ReplicaFailing
	case j.LastSync == 0:
		return safety.ReplicaPending
	case j.NextSync > 0 && time.Since(j.findDueTime()) > safety.MaxReplicaLag:
		return safety.ReplicaOverdue
	}
	return safety.ReplicaCurrent
}

// findDueTime is the last success after `pvesr schedule-now`, which puts the next run into 1970.
func (j *replicationJob) findDueTime() time.Time { return max(j.NextSync, j.LastSync).asTime() }

// asTime reads seconds since 1970, of which 0 means never.
func (n number) asTime() time.Time {
	if n <= 0 {
		return time.Time{}
	}
	return time.Unix(int64(n), 0)
}

// fetchReplicas returns the replicas of a node's guests, by vmid.
func (m *Manager) fetchReplicas(ctx context.Context, node string) (map[word][]safety.Replica, error) {
	jobs, err := getFromAPI[[]replicationJob](ctx, m, "/nodes/"+url.PathEscape(node)+"/replication")
	replicas := map[word][]safety.Replica{}
	for _, job := range jobs {
		replicas[job.Guest] = append(replicas[job.Guest], safety.Replica{
			Job:         string(job.ID),
			Host:        string(job.Target),
			State:       job.findState(),
			LastSuccess: job.LastSync.asTime(),
			NextRun:     job.NextSync.asTime(),
			IsSyncing:   job.PID > 0,
			LongestGap:  m.findLongestGap(ctx, cmp.Or(string(job.Schedule), defaultSchedule)),
		})
	}
	return replicas, err
}
