package safety

import (
	"testing"

	"headroom/agent/platform"
)

func TestOnlyANewerMinorVersionIsNoted(t *testing.T) {
	for version, isNoted := range map[string]bool{"8.4.1": false, "9.3.12": false, "": false, "9.4.0": true, "10.0": true} {
		notes := NoteUntested("Proxmox VE", version, Version{9, 3})
		if (len(notes) > 0) != isNoted || isNoted && notes[0].Grade != platform.GradeOK {
			t.Errorf("%q: %+v", version, notes)
		}
	}
}
