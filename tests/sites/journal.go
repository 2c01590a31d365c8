package sites

import (
	"encoding/json"

	"headroom/agent/history/historytest"
)

// JournalEntries is the content of a journal, by key.
type JournalEntries map[string]json.RawMessage

// ReadJournal returns what the host's agent has written to its journal.
func (h *Host) ReadJournal() JournalEntries {
	entries := JournalEntries{}
	err := h.journal.Each(func(key string, value []byte) error {
		entries[key] = value
		return nil
	})
	if err != nil {
		h.site.T.Fatal(err)
	}
	return entries
}

// RestartWithJournal restarts the host's agent with another journal.
func (h *Host) RestartWithJournal(entries JournalEntries) {
	h.StopAgent()
	h.journal = &historytest.Journal{}
	for key, value := range entries {
		if err := h.journal.Put(key, value); err != nil {
			h.site.T.Fatal(err)
		}
	}
	h.StartAgent()
}
