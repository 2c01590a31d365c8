package safety

import (
	"fmt"

	"headroom/agent/platform"
)

// NoteUntested returns a note for `headroom doctor` if a platform's minor version is newer than the last known one.
// That is no failure: settings that headroom does not know become findings.
func NoteUntested(product, version string, lastKnown Version) []platform.Finding {
	if !lastKnown.IsBefore(ParseVersion(version)) {
		return nil
	}

	const note = "%s %.20s is newer than %s, the last version that this headroom knows; look for an update of headroom"

	return []platform.Finding{{
		Check: "version",
		Grade: platform.GradeOK,
		What:  fmt.Sprintf(note, product, version, lastKnown),
	}}
}
