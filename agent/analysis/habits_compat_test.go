package analysis

import (
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"headroom/agent/history"
	"headroom/agent/history/historytest"
	"headroom/agent/platform"
	"headroom/agent/state"
	"headroom/predict/longterm"
	"headroom/tests/compat/promised"
)

func TestReleasedGuestNote(t *testing.T) {
	const file, kind, id = "guest-note.json", "guest-note", "web"
	want := note{
		ReceivedLoad: &longterm.Load{First: 499000, Levels: []byte{51, 255, 0}, Peak: 4, Usual: 1.5},
		LeftAt:       time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC),
	}
	promised.KeepJSON(t, file, want)

	promised.ForEachRecord(t, file, kind, id, func(t *testing.T, store *history.Store) {
		got := newHabits(habitsOptions{Store: store}).readNote(id)
		if !reflect.DeepEqual(got, want) {
			t.Errorf("read %+v, want %+v", got, want)
		}
	})
}

func TestReleasedPlaceOfAGuestThatIsOff(t *testing.T) {
	const file, kind, id = "guest-note-place.json", "guest-note", "web"

	releasedAt := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	want := note{
		ReleasedAt: releasedAt,
		Stays:      "is pinned to its host",
		Rules: &longterm.Rules{
			Affinity:     []string{"db"},
			AntiAffinity: []string{"web2"},
			PreferNear:   []string{"cache"},
			PreferApart:  []string{"web3"},
		},
	}
	promised.KeepJSON(t, file, want)

	promised.ForEachRecord(t, file, kind, id, func(t *testing.T, store *history.Store) {
		habits := newHabits(habitsOptions{Store: store, Summaries: newSummaryKeeper(store)})
		entry := catalogEntry{ID: id, LastSeen: releasedAt.Add(-time.Hour)}

		got, err := habits.learnGuest(t.Context(), entry, time.Now())
		if err != nil || !got.isReleased || got.stays != want.Stays || !reflect.DeepEqual(got.rules, want.Rules) {
			t.Errorf("read %+v, %v; want %+v", got, err, want)
		}
	})
}

func TestStoredArrivalAndUnmeasuredTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &historytest.Store{}
		hours, _ := longterm.Hours{1}.MarshalText()

		for kind, value := range map[string]string{
			"guest-note": `{"unmeasured":[{"from":"1999-12-30T02:00:00Z","until":"1999-12-30T07:00:00Z"}]}`,
			"guest-arrival": `{"key":"100","place":{"id":"web","name":"web","memory_mib":4096,` +
				`"until":"2000-01-08T00:00:00Z","hours":"` + string(hours) + `"}}`,
		} {
			if err := store.PutRecord(kind, time.Now(), "web", []byte(value)); err != nil {
				t.Fatal(err)
			}
		}

		defined := []platform.OtherGuest{{Name: "web", Reference: "100", Kind: platform.GuestShutOff}}
		habits := newHabits(habitsOptions{
			Store:       store,
			Summaries:   newSummaryKeeper(store),
			Location:    time.UTC,
			View:        func() *state.Snapshot { return &state.Snapshot{HasVMs: true, OtherGuests: defined} },
			ListEntries: func() []catalogEntry { return nil },
		})

		if err := habits.loadArrivals(); err != nil {
			t.Fatal(err)
		}

		habits.learnGuests(t.Context())

		if place := habits.FindPlace("web", "web"); place == nil || place.MemoryMiB != 4096 || place.Hours[0] != 1 {
			t.Errorf("its place is %+v", place)
		}

		gaps, err := habits.ListUnmeasured(t.Context(), "web")
		if err != nil || len(gaps) != 1 || gaps[0].Until.Sub(gaps[0].From) != 5*time.Hour {
			t.Errorf("it was not measured in %v: %v", gaps, err)
		}
	})
}
