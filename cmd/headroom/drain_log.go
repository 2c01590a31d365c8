package main

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
)

// recentMigrations is more than a drain starts between two polls.
const recentMigrations = 50

// drainLog prints the progress of a drain: the start and end of each migration, and what it waits for while none runs.
type drainLog struct {
	*env
	lastLine string
	states   map[string]string // as last printed, by migration
}

func (l *drainLog) writeChanges(ctx context.Context, d api.Drain) {
	isFirst := l.lastLine == ""
	isWaiting := d.Outgoing == 0 && (d.Note != "" || d.VMs == 0)
	if !isFirst || d.Done() {
		l.writeMigrations(ctx, d.Since)
	}
	line := drainLine(withoutCountdown(d), l.findTarget())
	if d.Done() || line == l.lastLine || !isFirst && !isWaiting {
		return
	}
	l.lastLine = line
	cli.WriteRow(l.errOut, drainLine(d, l.findTarget()))
	if isFirst {
		for _, guest := range describeOtherGuests(d.Others) {
			cli.WriteRow(l.errOut, guest)
		}
	}
}

// writeOnce prints a line, unless only a countdown has changed since the last one.
func (l *drainLog) writeOnce(line string) {
	stable := countdownPattern.ReplaceAllString(line, "")
	if stable != l.lastLine {
		l.lastLine = stable
		cli.WriteRow(l.errOut, line)
	}
}

// skipEndedMigrations keeps a repeated command from printing the results of an earlier one, whose drain it continues.
func (l *drainLog) skipEndedMigrations(ctx context.Context) {
	list, _ := l.useClient().Migrations(ctx, api.Query{Limit: recentMigrations}) // the request for the drain reports the error
	for _, m := range list {
		if m.Ended != nil {
			l.noteState(&m)
		}
	}
}

func (l *drainLog) writeMigrations(ctx context.Context, since *time.Time) {
	if since == nil {
		return
	}
	list, _ := l.useClient().Migrations(ctx, api.Query{Since: *since, Limit: recentMigrations}) // the next poll catches up
	for _, m := range slices.Backward(list) {
		state, isNew := l.noteState(&m)
		if isNew {
			cli.WriteRow(l.errOut, fmt.Sprintf("%s from %s to %s: %s", cmp.Or(m.VMName, m.VM), m.From, m.To, state))
		}
	}
}

// noteState returns the state of an outgoing migration, and whether that has changed.
func (l *drainLog) noteState(m *api.Migration) (state string, isNew bool) {
	switch {
	case m.Role != "source" || m.To == "":
		return "", false
	case hasSucceeded(m):
		state = display.JoinNotes("migrated", m.BackupLoss)
	case m.Ended != nil:
		state = migrationState(*m) + ": " + m.Reason
	default:
		state = "migrating"
	}

	key := fmt.Sprint(m.VM, " ", m.Attempt)
	isNew = l.states[key] != state
	l.states[key] = state
	return state, isNew
}

// countdownPattern matches a duration such as 4m30s or 12 s.
var countdownPattern = regexp.MustCompile(`\b(\d+h)?(\d+m)?[\d.]+ ?s\b`)

// withoutCountdown keeps a note that only counts down from being printed every second.
func withoutCountdown(d api.Drain) api.Drain {
	d.Note = countdownPattern.ReplaceAllString(d.Note, "")
	return d
}
