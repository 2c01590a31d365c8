package importer

import (
	"encoding/json"
	"maps"
	"testing"
	"time"

	"headroom/agent/history"
	"headroom/tests/compat/promised"
)

func TestReleasedOldHours(t *testing.T) {
	const file, kind, name = "imported-hours.json", "imported-hours", "web/649"
	want := HourlyCores{499000: 1.5, 499001: 2}
	promised.Keep(t, file, func() []byte {
		content, err := json.Marshal(want)
		if err != nil {
			t.Fatal(err)
		}
		return content
	})

	promised.ForEach(t, file, func(t *testing.T, _ string, content []byte) {
		store, err := history.Open(history.Options{Dir: t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}
		defer store.Close()
		if err := store.PutRecord(kind, time.Now(), name, content); err != nil {
			t.Fatal(err)
		}

		got := ReadOldHours(store, "web", 499000, 499002)
		if !maps.Equal(got, want) {
			t.Errorf("read %v, want %v", got, want)
		}
	})
}
