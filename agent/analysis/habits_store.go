package analysis

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"headroom/agent/trend"
	"headroom/internal/blocker"
	"headroom/planner"
	"headroom/predict/longterm"
)

// kindNote is that of the records with a note.
const kindNote = "guest-note"

// note has what the series of this host do not tell about a guest. The JSON form is stored.
type note struct {
	// ReceivedLoad came from its last host.
	ReceivedLoad *longterm.Load `json:"received_load,omitempty"`
	// Unmeasured is when its earlier hosts measured nothing.
	Unmeasured longterm.Periods `json:"unmeasured,omitempty"`
	// LeftAt is when it last migrated away.
	LeftAt time.Time `json:"left_at,omitzero"`
	// ReleasedAt is when an operator last released its place.
	ReleasedAt time.Time `json:"released_at,omitzero"`
	// Stays and Rules are as in longterm.OffGuest.
	Stays string          `json:"stays,omitempty"`
	Rules *longterm.Rules `json:"rules,omitempty"`
}

// ReceiveLoad keeps what the last host of a guest knew, in this host's cores.
func (k *Habits) ReceiveLoad(id string, load *longterm.Load) {
	_ = k.changeNote(id, func(n *note) { n.ReceivedLoad = load }) // the history reports its own failures
}

// NoteDeparture takes the place from a guest that has migrated away, by whichever tool.
func (k *Habits) NoteDeparture(id string) {
	_ = k.changeNote(id, func(n *note) { n.LeftAt = time.Now() }) // the history reports its own failures
}

// ReleasePlace takes the place from a guest that is off, until it has run again.
func (k *Habits) ReleasePlace(id string) error {
	if err := k.changeNote(id, func(n *note) { n.ReleasedAt = time.Now() }); err != nil {
		return fmt.Errorf("store the release: %w", err)
	}

	k.mu.Lock()
	defer k.mu.Unlock()

	for name, g := range k.guests {
		if g.entry.ID == id {
			released := *g
			released.isReleased = true
			k.guests[name] = &released
		}
	}
	return nil
}

// noteTies stores what ties each running guest with usual hours to this host and to other guests, because a guest that is off does not tell.
func (k *Habits) noteTies(h *planner.Host) {
	for i := range h.VMs {
		vm := &h.VMs[i]
		stays := vm.FindBlockers(blocker.Failover).FormatFirst()
		if stays == "" && vm.Policy.Pin != "" {
			stays = "is pinned to its host"
		}

		rules := vm.Policy.KeepWhileOff()
		g := k.findGuest(string(vm.ID))
		if g != nil && g.habit.IfOff != nil && (g.stays != stays || !g.rules.Equal(rules)) {
			_ = k.changeNote(g.entry.ID, func(n *note) { n.Stays, n.Rules = stays, rules }) // the history reports its own failures
		}
	}
}

func (k *Habits) changeNote(id string, change func(*note)) error {
	k.noting.Lock()
	defer k.noting.Unlock()

	n := k.readNote(id)
	change(&n)

	value, err := json.Marshal(n)
	if err != nil {
		return err
	}

	defer k.Relearn(id)
	return k.opts.Store.PutRecord(kindNote, time.Now(), id, value)
}

// readNote returns an empty note if none can be read.
func (k *Habits) readNote(id string) note {
	var n note
	record, _, err := k.opts.Store.Record(kindNote, id)
	if err != nil || json.Unmarshal(record.Value, &n) != nil {
		return note{}
	}
	return n
}

// learnGuest returns what could be read, also after an error.
func (k *Habits) learnGuest(ctx context.Context, e catalogEntry, now time.Time) (*guest, error) {
	n := k.readNote(e.ID)
	if place := e.brought; place != nil {
		return &guest{
			entry:      e,
			learnedAt:  now,
			habit:      longterm.Habit{IfOff: &place.Hours},
			load:       place.Load,
			memoryMiB:  place.MemoryMiB,
			isReleased: n.ReleasedAt.After(e.LastSeen),
			stays:      place.Stays,
			rules:      place.Rules,
		}, nil
	}

	stay := e
	stay.LastSeen = now
	unmeasured, errUnmeasured := k.findUnmeasured(ctx, stay, n, now)

	summary, err := k.opts.Summaries.ReadHours(ctx, e.ID, trend.HourOf(now.Add(-longterm.LoadWindow)), trend.HourOf(now)+1)
	recent := trend.HourOf(now.Add(-longterm.HoursWindow))

	return &guest{
		entry: e, learnedAt: now, memoryMiB: findMemory(&e, summary.trim(recent, summary.End)),
		habit:      longterm.LearnHabit(listActiveSlots(summary, recent), coarseStep, unmeasured, now),
		load:       longterm.LearnLoad(listHourlyDemand(summary), time.Hour, n.ReceivedLoad, now),
		hasLeft:    !e.IsRunning && n.LeftAt.Add(departureSlack).After(e.LastSeen),
		isReleased: !e.IsRunning && n.ReleasedAt.After(e.LastSeen),
		stays:      n.Stays,
		rules:      n.Rules,
	}, cmp.Or(err, errUnmeasured)
}

// listActiveSlots returns the steps in which a guest ran from an hour on, after those of the last earlier hour in which it did.
func listActiveSlots(summary hourlySummary, from trend.Hour) (samples []longterm.Sample) {
	first := from
	for at, hour := range summary.trim(0, from).All() {
		if hour.Active != 0 {
			first = at
		}
	}

	for at, hour := range summary.trim(first, summary.End).All() {
		for slot := range slotsPerHour {
			if hour.Active.has(slot) {
				samples = append(samples, longterm.Sample{At: at.Time().Add(time.Duration(slot) * coarseStep)})
			}
		}
	}
	return samples
}

// listHourlyDemand counts the part of an hour in which a guest did not run as no demand.
func listHourlyDemand(summary hourlySummary) []longterm.Sample {
	samples := make([]longterm.Sample, 0, len(summary.Hours))
	for at, hour := range summary.All() {
		if hour.Active != 0 {
			knownShare := float64(hour.Known.count()) / float64(slotsPerHour)
			samples = append(samples, longterm.Sample{At: at.Time(), Cores: knownShare * float64(hour.Level)})
		}
	}
	return samples
}

// findMemory returns the ordinary memory that a guest takes when it starts: the size of a VM, and the peak of a container.
func findMemory(e *catalogEntry, recent hourlySummary) float64 {
	size := e.LatestSize().MemoryMiB
	if e.HasHugePages {
		return 0
	}
	if !e.IsContainer {
		return size
	}

	peak := 0.0
	for _, hour := range recent.Hours {
		peak = max(peak, float64(hour.PeakMiB))
	}
	return cmp.Or(peak, size)
}
