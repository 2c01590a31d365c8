package capacity

import (
	"errors"
	"testing"
	"time"

	"headroom/agent/history"
	"headroom/agent/history/historytest"
	"headroom/internal/units"
	"headroom/planner/packing"
)

func TestBookKeepsOnlyWhatWasGranted(t *testing.T) {
	journal, err := history.OpenJournal(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer journal.Close()
	b, err := openBook(journal, history.NewSystemClock())
	if err != nil {
		t.Fatal(err)
	}
	agree, full := func([]packing.Reservation) error { return nil }, errors.New("full")
	if err := errors.Join(b.add(packing.Reservation{Name: "a", Cores: 1}, agree), b.add(packing.Reservation{Name: "A", Cores: 2}, agree),
		b.add(packing.Reservation{Name: "b"}, agree), b.remove("B")); err != nil {
		t.Fatal(err)
	}
	err = b.add(packing.Reservation{Name: "a", Cores: 3}, func(others []packing.Reservation) error {
		if len(others) != 0 || len(b.List()) != 2 {
			t.Errorf("during the check the others are %v, and leases see %v", others, b.List())
		}
		return full
	})
	restarted, errOpen := openBook(journal, history.NewSystemClock())
	if !errors.Is(err, full) || errOpen != nil {
		t.Fatal(err, errOpen)
	}
	for _, holds := range [][]packing.Reservation{b.List(), restarted.List()} {
		if len(holds) != 1 || holds[0].Cores != 2 {
			t.Errorf("holds %+v, want one of 2 cores", holds)
		}
	}
}

func TestReservationFollowsAJumpUntilItIsConfirmed(t *testing.T) {
	const lasts = 30 * units.Day

	for _, jump := range []time.Duration{365 * units.Day, -480 * units.Day, time.Hour} {
		now := time.Date(2027, 1, 8, 10, 0, 0, 0, time.UTC)
		until := now.Add(lasts)
		clock := history.NewClock(func() time.Time { return now }, func() time.Duration { return 0 })
		journal := &historytest.Journal{}

		reserve := func(name string) {
			book, err := openBook(journal, clock)
			if err == nil {
				hold := packing.Reservation{Name: name, From: now, Until: now.Add(lasts)}
				err = book.add(hold, func([]packing.Reservation) error { return nil })
			}

			if err != nil {
				t.Fatal(err)
			}
		}
		expectEnd := func(name string, want time.Time) {
			t.Helper()

			book, _ := openBook(journal, clock)
			if hold, _ := book.find(name); !hold.Until.Equal(want) {
				t.Errorf("after a jump of %v, %s ends at %v, want %v", jump, name, hold.Until, want)
			}
		}

		reserve("before")
		now = now.Add(jump)
		reserve("after")
		expectEnd("before", now.Add(lasts))
		expectEnd("after", now.Add(lasts))

		clock.Confirm(clock.Epoch())
		expectEnd("before", until)
		expectEnd("after", now.Add(lasts))
	}
}
