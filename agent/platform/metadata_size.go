package platform

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// maxMetadata applies to what libvirt returns, which is longer than what Encode gives it.
const (
	// storedNamespaces are the attributes of headroom's element. libvirt adds the second one.
	storedNamespaces = ` xmlns="` + MetadataURI + `" xmlns:headroom="` + MetadataURI + `"`
	// storedIndent is the indentation of headroom's element in a definition, and indentStep that of each further level.
	storedIndent = 4
	indentStep   = 2

	// maxTokenWord bounds a lease and the ID of a host.
	maxTokenWord = 40
	// reservedMigrations is for how many past migrations a change of the rules leaves room.
	reservedMigrations = 32
)

// measureStored returns the size of the metadata in a definition of libvirt, or a little more.
func (m Metadata) measureStored() (int, error) {
	text, err := m.marshalXML()
	if err == nil && m.RulesXML != "" {
		text, err = m.restoreRules(text)
	}
	if err != nil {
		return 0, err
	}

	root, err := parseElement(text)
	if err != nil {
		return 0, fmt.Errorf("%w: %w", ErrMetadata, err)
	}
	return max(len(text), root.measureStored(storedIndent)+len(storedNamespaces)), nil // Encode reads its own text back
}

// measureStored counts each tag on a line of its own. libvirt drops other white space between elements.
func (e *element) measureStored(indent int) int {
	const lineEnd = 1

	leaf := *e
	leaf.parts = nil
	var tags strings.Builder
	leaf.writeTo(&tags)

	switch {
	case e.comment:
		return lineEnd + indent + tags.Len()
	case e.name == "" && strings.TrimSpace(e.text) == "":
		return 0
	case e.name == "":
		return tags.Len()
	case len(e.parts) == 0:
		return lineEnd + indent + tags.Len() - len("<"+e.name+">")
	}

	size := lineEnd + indent + tags.Len()
	if len(e.children()) > 0 {
		size += lineEnd + indent
	}
	for i := range e.parts {
		size += e.parts[i].measureStored(indent + indentStep)
	}
	return size
}

// measureWithStamp is measureStored with the longest token, and with so many past migrations.
func (m Metadata) measureWithStamp(migrations int) (int, error) {
	word := strings.Repeat("x", maxTokenWord)
	at := time.Unix(1e9, 999_999_999)

	m.Attempt = 1e9
	m.Lease = word
	m.From = word
	m.To = word
	m.PreviousHost = word
	m.MovedAt = at
	m.Autostart = true
	m.RecentMigrations = slices.Repeat([]time.Time{at}, migrations)
	return m.measureStored()
}

// CountExcessBytes returns by how much the rules are too long to leave room for a token and for past migrations.
func (m Metadata) CountExcessBytes() (int, error) {
	size, err := m.measureWithStamp(reservedMigrations)
	return max(0, size-maxMetadata), err
}

// HasRoomForToken is false if a migration would make the metadata too long to be read. Only rules that were written by hand,
// or by release 0.9.0, can be that long.
func (m Metadata) HasRoomForToken() bool {
	size, err := m.measureWithStamp(0)
	return err != nil || size <= maxMetadata // RulesProblem reports what is malformed
}

// TrimMigrations forgets the oldest of the past migrations until the metadata can be read back.
func (m *Metadata) TrimMigrations() {
	for len(m.RecentMigrations) > 0 {
		size, err := m.measureStored()
		if err != nil || (size <= maxMetadata && len(m.RecentMigrations) <= maxListed) {
			return
		}
		m.RecentMigrations = m.RecentMigrations[1:]
	}
}
