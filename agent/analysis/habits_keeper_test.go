package analysis

import (
	"log/slog"
	"testing"
	"time"

	"headroom/agent/history"
	"headroom/agent/history/historytest"
	"headroom/agent/platform"
	"headroom/agent/state"
	"headroom/planner"
)

// Each guest has run by day for five days before it was shut off.
func TestWhichGuestsKeepAPlace(t *testing.T) {
	shutOff := platform.OtherGuest{Name: "rds", Reference: "100", Kind: platform.GuestShutOff}
	template, renamed, namesake := shutOff, shutOff, shutOff
	template.IsTemplate = true
	renamed.Name = "terminal"
	namesake.Reference = "101"

	for name, c := range map[string]struct {
		defined                  []platform.OtherGuest
		offDays                  int
		neverStopped, isReleased bool
		hasPlace                 bool
	}{
		"shut off":             {defined: []platform.OtherGuest{shutOff}, hasPlace: true},
		"off for a week":       {defined: []platform.OtherGuest{shutOff}, offDays: 7, hasPlace: true},
		"off for nine days":    {defined: []platform.OtherGuest{shutOff}, offDays: 9},
		"renamed":              {defined: []platform.OtherGuest{renamed}, hasPlace: true},
		"made a template":      {defined: []platform.OtherGuest{template}},
		"never off before":     {defined: []platform.OtherGuest{shutOff}, neverStopped: true},
		"released":             {defined: []platform.OtherGuest{shutOff}, isReleased: true},
		"deleted":              {},
		"replaced by its name": {defined: []platform.OtherGuest{namesake}},
	} {
		stoppedAt := time.Now().AddDate(0, 0, -c.offDays)
		entry := catalogEntry{ID: "uuid", Name: "rds", Reference: "100", LastSeen: stoppedAt, Sizes: []guestSize{{VCPUs: 2, MemoryMiB: 4096}}}
		store := storeFiveDays(t, entry, c.neverStopped)
		keeper := newHabits(habitsOptions{
			Store: store, Summaries: newSummaryKeeper(store), Logger: slog.New(slog.DiscardHandler), Location: time.UTC,
			View:        func() *state.Snapshot { return &state.Snapshot{HasVMs: true, OtherGuests: c.defined} },
			ListEntries: func() []catalogEntry { return []catalogEntry{entry} },
		})
		keeper.learnGuests(t.Context())
		if c.isReleased {
			if err := keeper.ReleasePlace(entry.ID); err != nil {
				t.Fatal(err)
			}
			keeper = newHabits(keeper.opts) // the agent restarts
			keeper.learnGuests(t.Context())
		}

		var host planner.Host
		keeper.AddToHost(&host, c.defined)
		if hasPlace := len(host.OffGuests) == 1 && host.OffGuests[0].MemoryMiB == 4096; hasPlace != c.hasPlace {
			t.Errorf("%s: %d places", name, len(host.OffGuests))
		}
	}
}

func storeFiveDays(t *testing.T, e catalogEntry, neverStopped bool) *historytest.Store {
	var points []history.Point
	for at := e.LastSeen.AddDate(0, 0, -5); at.Before(e.LastSeen); at = at.Add(5 * time.Minute) {
		if neverStopped || at.UTC().Hour() >= 7 {
			points = append(points, history.Point{At: at, Mean: 1, P95: 1, Max: 1, N: 60})
		}
	}

	store := &historytest.Store{}
	if err := store.Import(history.Key{VM: e.ID, Signal: history.CPUDemand}, points); err != nil {
		t.Fatal(err)
	}
	return store
}
