package analysis

import (
	"context"
	"slices"
	"time"

	"headroom/agent/history"
	"headroom/agent/trend"
	"headroom/predict/longterm"
)

// A gap in the history of a guest only shows that it was off if its host was measuring.

// ListUnmeasured returns when the hosts of a guest that is or was on this host have measured nothing.
func (k *Habits) ListUnmeasured(ctx context.Context, id string) (longterm.Periods, error) {
	entries := k.opts.ListEntries()
	entry := catalogEntry{ID: id, FirstSeen: time.Now()} // it has never run here

	if i := slices.IndexFunc(entries, func(e catalogEntry) bool { return e.ID == id }); i >= 0 {
		entry = entries[i]
	}

	if k.findGuest(id) != nil {
		entry.LastSeen = time.Now()
	}

	return k.findUnmeasured(ctx, entry, k.readNote(id), time.Now())
}

// ReceiveUnmeasured keeps what an earlier host of a guest has told of that.
func (k *Habits) ReceiveUnmeasured(id string, periods []longterm.Period) {
	if len(periods) == 0 {
		return
	}

	_ = k.changeNote(id, func(n *note) { // the history reports its own failures
		n.Unmeasured = longterm.JoinPeriods(slices.Concat(n.Unmeasured, periods), time.Now())
	})
}

// findUnmeasured adds this host's gaps during a guest's stay to those of its earlier hosts. The time before this host's
// first sample is no gap: what is known of that was imported.
func (k *Habits) findUnmeasured(
	ctx context.Context,
	stay catalogEntry,
	n note,
	now time.Time,
) (longterm.Periods, error) {
	first, end := trend.HourOf(now.Add(-longterm.LoadWindow)), trend.HourOf(now)+1
	machine, err := k.opts.Summaries.ReadHours(ctx, history.MachineKey, first, end)

	periods := slices.Clone(n.Unmeasured)
	hasBegun := false

	for hour, summary := range machine.All() {
		for slot := range slotsPerHour {
			at := hour.Time().Add(time.Duration(slot) * coarseStep)

			if summary.Known.has(slot) {
				hasBegun = true
			} else if hasBegun && stay.wasHereAt(at) {
				periods = append(periods, longterm.Period{From: at, Until: at.Add(coarseStep)})
			}
		}
	}

	return longterm.JoinPeriods(periods, now), err
}
