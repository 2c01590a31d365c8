package rolling

import (
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
)

// No guest migrates shortly before its backup job, or while that has yet to reach it. So a run pauses for each backup.

// backupLead is how long before a job its guests begin to wait.
const backupLead = time.Minute

// findEnd returns when a host would be done that is begun at a time, and the backups for which it would wait.
func (c *Conductor) findEnd(start time.Time, plan *api.DrainPlan) (end time.Time, awaited []api.DueBackup) {
	end = start.Add(c.estimate(predictMigrationTime(plan)))

	byStart := func(a, b api.DueBackup) int { return a.From.Compare(b.From) }
	for _, backup := range slices.SortedFunc(slices.Values(plan.Backups), byStart) {
		from, until := backup.From.Add(-backupLead), backup.From.Add(toDuration(backup.LastsS))
		if from.After(end) || until.Before(start) {
			continue
		}

		end = end.Add(min(until.Sub(from), until.Sub(start)))
		awaited = append(awaited, backup)
	}

	return end, awaited
}

// checkWindow fails if a host would not be done in time. Its plan may be empty.
func (c *Conductor) checkWindow(start time.Time, plan *api.DrainPlan) error {
	end, awaited := c.findEnd(start, plan)
	if c.Until.IsZero() || !end.After(c.Until) {
		return nil
	}

	takes := end.Sub(start).Round(time.Second).String()
	if len(awaited) > 0 {
		takes += " with " + describeBackups(awaited)
	}

	return newStop(WindowClosed, "it would take %s, and the window ends at %s", takes, c.Until.Format("15:04"))
}

// fitIntoNight adds to the plan of a host what follows from the time at which it is begun.
func (c *Conductor) fitIntoNight(host *HostPlan, start time.Time) {
	end, awaited := c.findEnd(start, &host.drain)
	host.TakesS = end.Sub(start).Seconds()

	var notes []string
	if c.checkWindow(start, &host.drain) != nil {
		notes = append(notes, "it would not end within the window, and waits for the next run")
		host.Stops = nil
	} else if host.Note != "" {
		notes = append(notes, host.Note)
	}

	if len(awaited) > 0 {
		notes = append(notes, "it meets "+describeBackups(awaited))
	}

	host.Note = strings.Join(notes, "; ")
}

func describeBackups(backups []api.DueBackup) string {
	var texts []string

	for _, backup := range backups {
		text := strings.TrimSpace("the backup "+backup.Job) + " from " + backup.From.Local().Format("15:04")
		if backup.LastsS > 0 {
			text += " (last time " + toDuration(backup.LastsS).Round(time.Minute).String() + ")"
		} else {
			text += " (of unknown duration)"
		}

		texts = append(texts, text)
	}

	return strings.Join(texts, " and ")
}
