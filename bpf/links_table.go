package bpf

// linkTable contains the interfaces in the order in which the kernel lists them. So the
// next one in the list is usually the one at position.
type linkTable struct {
	links []linkEntry
	// The links before position have been listed by the current dump.
	position int
	changed  bool
}

type linkEntry struct {
	index uint32
	name  string
	stats LinkStats
}

func (t *linkTable) beginDump() { t.position = 0 }

// nextEntry returns the entry of the interface that the kernel lists next, or nil if
// there are too many.
func (t *linkTable) nextEntry(index uint32) *linkEntry {
	if t.position >= len(t.links) || t.links[t.position].index != index {
		if !t.moveToPosition(index) {
			return nil
		}
	}
	e := &t.links[t.position]
	t.position++
	return e
}

// moveToPosition moves the entry of an interface to position, or creates it there. It
// reports false if there are too many.
func (t *linkTable) moveToPosition(index uint32) bool {
	at := len(t.links)
	for i := t.position; i < len(t.links); i++ {
		if t.links[i].index == index {
			at = i
			break
		}
	}
	if at == len(t.links) {
		if at >= maxLinks {
			return false
		}
		t.links = append(t.links, linkEntry{index: index})
	}
	t.changed = true
	t.links[at], t.links[t.position] = t.links[t.position], t.links[at]
	return true
}

// endDump removes the interfaces that were not listed. It reports whether the table has
// changed since the last dump.
func (t *linkTable) endDump() bool {
	changed := t.changed || t.position < len(t.links)
	t.links = t.links[:t.position]
	t.changed = false
	return changed
}

func (t *linkTable) removeAll() {
	t.links, t.position, t.changed = t.links[:0], 0, false
}
