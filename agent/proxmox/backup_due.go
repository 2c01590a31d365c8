package proxmox

import (
	"context"
	"net/url"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/internal/units"
)

// ListDueBackups implements driver.ProtectionReporter.
func (m *Manager) ListDueBackups(ctx context.Context) (due []api.DueBackup, _ error) {
	c, _ := m.cluster.Last()
	schedule, _ := m.protection.schedule.Last() // without it, the guests wait and say why

	if schedule == nil || len(schedule.jobs) == 0 {
		return nil, nil
	}

	tasks, err := getFromAPI[[]task](
		ctx,
		m,
		"/nodes/"+url.PathEscape(c.node)+"/tasks?source=all&typefilter="+backupTask,
	)
	if err != nil {
		return nil, err
	}

	for _, t := range tasks {
		if began := t.Began.asTime(); t.Ended == 0 {
			due = append(due, api.DueBackup{From: began.UTC(), LastsS: findLastDuration(tasks, began).Seconds()})
		}
	}

	for i := range schedule.jobs {
		job := &schedule.jobs[i]
		if from := job.NextRun.asTime(); from.After(time.Now()) && schedule.coversNode(job, &c) {
			due = append(
				due,
				api.DueBackup{Job: string(job.ID), From: from.UTC(), LastsS: findLastDuration(tasks, from).Seconds()},
			)
		}
	}

	return due, nil
}

// coversNode reports whether a job backs up any guest of the agent's node.
func (s *backupSchedule) coversNode(job *backupJob, c *cluster) bool {
	if len(s.listNodes(job, []string{c.node})) == 0 {
		return false
	}

	for vmid, guest := range c.resources {
		if string(guest.Node) == c.node && job.includes(vmid, s.pools[vmid]) {
			return true
		}
	}

	return false
}

// findLastDuration returns 0 if it is not known. A task does not name its job, so the latest one counts that began at
// the same time of day, give or take the hour of daylight saving time. The API lists the latest first.
func findLastDuration(tasks []task, start time.Time) time.Duration {
	for _, tolerance := range []time.Duration{5 * time.Minute, 65 * time.Minute} {
		isAlike := func(t task) bool {
			ago := start.Sub(t.Began.asTime())
			return t.Ended != 0 && ago > units.Day/2 && (ago-ago.Round(units.Day)).Abs() <= tolerance
		}

		if i := slices.IndexFunc(tasks, isAlike); i >= 0 {
			return tasks[i].Ended.asTime().Sub(tasks[i].Began.asTime())
		}
	}

	return 0
}
