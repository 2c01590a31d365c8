package rooms

import (
	"encoding/json"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"

	"headroom/agent/migration"
)

// keptMap is a small map that survives restarts, as one entry of the journal. A change counts at once, and is
// written by the next call of save. All methods may be called from any goroutine.
type keptMap[K ~string, V comparable] struct {
	journal migration.Journal
	key     string
	now     atomic.Pointer[map[K]V] // what it points to never changes

	mu    sync.Mutex // held for each change
	saved atomic.Pointer[map[K]V]
}

// open reads the map from before a restart.
func (m *keptMap[K, V]) open(j migration.Journal, key string) error {
	m.journal, m.key = j, key
	all := map[K]V{}
	err := j.Each(func(k string, value []byte) error {
		if k != key {
			return nil
		}
		return json.Unmarshal(value, &all)
	})
	if err != nil {
		return fmt.Errorf("read the journal's entry %s: %w", key, err)
	}
	m.now.Store(&all)
	m.saved.Store(&all)
	return nil
}

// load returns the map, which must not be changed.
func (m *keptMap[K, V]) load() map[K]V { return *m.now.Load() }

// change lets edit change a copy of the map.
func (m *keptMap[K, V]) change(edit func(map[K]V)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	next := map[K]V{}
	maps.Copy(next, m.load())
	if edit(next); !maps.Equal(next, m.load()) {
		m.now.Store(&next)
	}
}

// save writes the map if it has changed. Only one goroutine calls it.
func (m *keptMap[K, V]) save() error {
	all := m.now.Load()
	if all == m.saved.Load() {
		return nil
	}
	text, err := json.Marshal(all)
	if err == nil {
		err = m.journal.Put(m.key, text)
	}
	if err != nil {
		return fmt.Errorf("write the journal's entry %s: %w", m.key, err)
	}
	m.saved.Store(all)
	return nil
}
