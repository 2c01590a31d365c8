package tested

import "testing"

func TestOnlyANewerMinorVersionIsNoted(t *testing.T) {
	platform := Platform{"Example", 9, 3}

	for version, isNoted := range map[string]bool{
		"":        false,
		"8.4.1":   false,
		"9.3.12":  false,
		"9.4.0-1": true,
		"10.0":    true,
	} {
		if note := platform.NoteIfNewer(version); (note != "") != isNoted {
			t.Errorf("%q: %q", version, note)
		}
	}
}
