package rolling

import (
	"context"
	"strings"

	"headroom/agent/api"
	"headroom/internal/names"
)

// sendSummary lets one agent notify the operators of the run's end or stop. An operator who has interrupted it knows of that.
func (c *Conductor) sendSummary(ctx context.Context, state api.RollingState, notes []string) {
	if ctx.Err() != nil {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()

	run, _ := c.lease.read()
	run.Note = run.Note[:min(len(run.Note), maxNote)]
	run.Summary = c.summarizeRun(state, notes)

	for _, m := range c.listAwake() {
		if c.clientOf(m.Name).AnnounceRolling(ctx, run) == nil {
			return
		}
	}

	c.Report("", "no agent has taken the summary for the notifications")
}

func (c *Conductor) summarizeRun(state api.RollingState, notes []string) string {
	var done, skipped, left, restarted []string

	for _, h := range c.record.Hosts {
		restarted = append(restarted, h.Restarted...)

		switch h.Stage {
		case api.StageDone:
			done = append(done, h.Name)
		case api.StageSkipped:
			skipped = append(skipped, h.Name)
		default:
			left = append(left, h.Name)
		}
	}

	sentences := []string{"The rolling maintenance " + c.record.ID + " is " + string(state)}
	addNames := func(label string, list []string) {
		if len(list) > 0 {
			sentences = append(sentences, label+": "+names.ListFew(list))
		}
	}

	addNames("Done", done)
	addNames("Skipped", skipped)
	addNames("Not done", left)
	addNames("Restarted guests", restarted)

	if len(notes) > 0 {
		sentences = append(sentences, "Notes: "+strings.Join(strings.Fields(strings.Join(notes, "; ")), " "))
	}

	return strings.Join(sentences, ". ") + "."
}

// listSummaryNotes says what the stop has left behind, and its cause.
func (e *StopError) listSummaryNotes() (notes []string) {
	if e.GuestsOff != "" {
		notes = append(notes, strings.TrimSuffix(e.GuestsOff, "."))
	}

	if e.IsDrained {
		notes = append(notes, e.Host+" stays drained")
	}

	return append(notes, "cause: "+e.Reason)
}
