package tested

import (
	"testing"

	"headroom/internal/version"
)

func TestOnlyANewerMinorVersionIsNoted(t *testing.T) {
	platform := Platform{"Example", version.Number{9, 3}}

	for text, isNoted := range map[string]bool{
		"":        false,
		"8.4.1":   false,
		"9.3.12":  false,
		"9.4.0-1": true,
		"10.0":    true,
	} {
		if note := platform.NoteIfNewer(text); (note != "") != isNoted {
			t.Errorf("%q: %q", text, note)
		}
	}
}
