package promised

import (
	"encoding/json"
	"testing"

	"headroom/agent/history/historytest"
)

// ForEachJournal runs a subtest with the journal that each release has under a name. record fills that of a new release.
func ForEachJournal(t *testing.T, name string, record, check func(*testing.T, *historytest.Journal)) {
	t.Helper()
	Keep(t, name, func() []byte {
		journal := &historytest.Journal{}
		record(t, journal)
		return encodeJournal(t, journal)
	})
	ForEach(t, name, func(t *testing.T, _ string, content []byte) { check(t, decodeJournal(t, content)) })
}

func encodeJournal(t *testing.T, journal *historytest.Journal) []byte {
	entries := map[string][]byte{}
	err := journal.Each(func(key string, value []byte) error {
		entries[key] = value
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	content, err := json.MarshalIndent(entries, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	return append(content, '\n')
}

func decodeJournal(t *testing.T, content []byte) *historytest.Journal {
	var entries map[string][]byte
	if err := json.Unmarshal(content, &entries); err != nil {
		t.Fatal(err)
	}
	journal := &historytest.Journal{}
	for key, value := range entries {
		if err := journal.Put(key, value); err != nil {
			t.Fatal(err)
		}
	}
	return journal
}
