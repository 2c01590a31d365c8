package history

import (
	"errors"
	"testing"
	"time"
)

func TestEverySignalIsReadableAfterARestart(t *testing.T) {
	written := time.Unix(1_764_000_000, 0)
	now := written
	options := Options{Dir: t.TempDir(), Now: func() time.Time { return now }, KeepsFinestInMemory: true}
	store, err := Open(options)
	if err != nil {
		t.Fatal(err)
	}

	for _, signal := range Signals() {
		err = errors.Join(err, store.Append(written, Key{VM: "db", Signal: signal}, 1))
	}
	now = written.Add(2 * time.Hour)
	if err := errors.Join(err, store.Flush(), store.Close()); err != nil {
		t.Fatal(err)
	}

	store, err = Open(options)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()

	keys, err := store.Keys()
	if err != nil || len(keys) != len(Signals()) {
		t.Errorf("%d of %d series are listed, error %v", len(keys), len(Signals()), err)
	}
	for _, signal := range Signals() {
		points, err := store.Range(Key{VM: "db", Signal: signal}, written.Add(-time.Hour), now, 5*time.Minute)
		if err != nil || len(points) != 1 {
			t.Errorf("%s has %d points, error %v; want 1", signal, len(points), err)
		}
	}
}
