package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"headroom/agent/api"
	"headroom/tests/simcluster"
)

// watcher prints what happens on the hosts.
type watcher struct {
	out     io.Writer
	hosts   []*simcluster.Host
	ready   bool
	silent  map[string]bool   // hosts that do not answer
	printed map[string]string // the last state that was printed of a migration
}

func newWatcher(out io.Writer, hosts []*simcluster.Host) *watcher {
	return &watcher{out: out, hosts: hosts, silent: map[string]bool{}, printed: map[string]string{}}
}

func (w *watcher) printLine(format string, args ...any) {
	fmt.Fprintf(w.out, "%s  %s\n", time.Now().Format("15:04:05"), fmt.Sprintf(format, args...))
}

// update asks every agent and prints what is new.
func (w *watcher) update(ctx context.Context) {
	ready := true
	for _, h := range w.hosts {
		s, err := h.Client.Status(ctx)
		var migrations []api.Migration
		if err == nil {
			migrations, err = h.Client.Migrations(ctx, api.Query{Limit: 10})
		}
		if ctx.Err() != nil {
			return
		}
		if err != nil && !w.silent[h.Name] {
			w.printLine("%s does not answer: %v. Its log is %s.", h.Name, err, h.Log)
		}
		w.silent[h.Name] = err != nil
		ready = ready && s.Ready && len(s.Host.Assumed) == 0
		for i := len(migrations) - 1; i >= 0; i-- { // oldest first
			if m := &migrations[i]; m.Role == "source" {
				w.printMigration(m)
			}
		}
	}
	if ready && !w.ready {
		w.ready = true
		w.printLine("The hosts know each other and have seen enough demand to plan.")
	}
}

// printMigration prints the begin and the end of a migration, each of them once.
func (w *watcher) printMigration(m *api.Migration) {
	id, state := m.VM+fmt.Sprint(m.Attempt), "begun"
	if m.Ended != nil {
		state = "ended"
	}
	before := w.printed[id]
	awaitsDecision := m.DecisionID != "" && m.Summary == "" && m.Ended == nil // it is recorded a moment later
	if before == state || awaitsDecision {
		return
	}
	w.printed[id] = state
	if before == "" {
		w.printLine("%s", startText(m))
	}
	if state == "ended" {
		w.printLine("%s", endText(m))
	}
}

func startText(m *api.Migration) string {
	text := fmt.Sprintf("%s migrates from %s to %s", m.VMName, m.From, m.To)
	if m.Summary == "" {
		return fmt.Sprintf("%s (%s).", text, m.Purpose)
	}
	return text + ", because " + m.Summary + "."
}

func endText(m *api.Migration) string {
	if m.Outcome != "moved" {
		return fmt.Sprintf("%s stays on %s: %s.", m.VMName, m.From, m.Reason)
	}
	text := fmt.Sprintf("%s runs on %s now.", m.VMName, m.To)
	if m.CopyS != nil && m.BlackoutMS != nil {
		text += fmt.Sprintf(" The copy took %.0f s, with %.0f ms of downtime.", *m.CopyS, *m.BlackoutMS)
	}
	return text
}
