package platform

import "headroom/internal/tested"

// NoteUntested returns a note for `headroom doctor` if a platform's version is newer than the tested ones.
func NoteUntested(p tested.Platform, version string) []Finding {
	note := p.NoteIfNewer(version)
	if note == "" {
		return nil
	}

	return []Finding{{Check: "version", Grade: GradeOK, What: note}}
}
