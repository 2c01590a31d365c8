package analysis

import (
	"errors"
	"testing"
	"time"

	"headroom/agent/history"
	"headroom/agent/history/historytest"
	"headroom/agent/trend"
)

// pickyStore refuses the memory of each VM.
type pickyStore struct{ *historytest.Store }

func (pickyStore) Import(k history.Key, _ []history.Point) error {
	if k.Signal == history.RSS {
		return history.ErrBadSample
	}
	return nil
}

func TestRelearnsOnceIfSomethingWasAdded(t *testing.T) {
	for name, c := range map[string]struct {
		means    map[history.Signal][]history.Point
		relearns int
		err      error
	}{
		"nothing":     {nil, 0, nil},
		"all refused": {map[history.Signal][]history.Point{history.RSS: nil}, 0, history.ErrBadSample},
		"one refused": {map[history.Signal][]history.Point{history.RSS: nil, history.CPUDemand: nil, history.NetRx: nil}, 1, history.ErrBadSample},
	} {
		relearns := 0
		err := Importer{Store: pickyStore{&historytest.Store{}}, Relearn: func(string) { relearns++ }}.Import("web", c.means)
		if relearns != c.relearns || !errors.Is(err, c.err) {
			t.Errorf("%s: learned anew %d times, %v; want %d times, %v", name, relearns, err, c.relearns, c.err)
		}
	}
}

func TestImportThatSucceedsIsOnTheDisk(t *testing.T) {
	store := &historytest.Store{}
	old := history.Point{At: time.Now().AddDate(0, 0, -200), Mean: 2}
	means := map[history.Signal][]history.Point{history.CPUUsed: {old}}

	if err := (Importer{Store: store, Relearn: func(string) {}}).Import("web", means); err != nil {
		t.Fatal(err)
	}

	store.LosePower()

	if hour := trend.HourOf(old.At); readOldHours(store, "web", hour, hour+1)[hour] != 2 {
		t.Error("a power failure has lost the import")
	}
}
