package promised

import (
	"encoding/json"
	"testing"
	"time"

	"headroom/agent/history"
)

// KeepJSON is Keep for a value that is stored as JSON.
func KeepJSON[T any](t testing.TB, name string, value T) {
	t.Helper()
	Keep(t, name, func() []byte {
		content, err := json.Marshal(value)
		if err != nil {
			t.Fatal(err)
		}
		return content
	})
}

// ForEachRecord runs a subtest for each release that has a file, with a history whose only record is that file.
func ForEachRecord(t *testing.T, name, kind, id string, check func(*testing.T, *history.Store)) {
	t.Helper()
	ForEach(t, name, func(t *testing.T, _ string, content []byte) {
		store, err := history.Open(history.Options{Dir: t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}
		defer store.Close()

		if err := store.PutRecord(kind, time.Now(), id, content); err != nil {
			t.Fatal(err)
		}
		check(t, store)
	})
}
