package guestspec

// Volumes are those of a guest as its host has last checked them, in the words of its manager.
type Volumes struct {
	// Checked has all but the media in LocalDrives.
	Checked []string `json:"checked,omitempty"`
	// LocalDrives have a medium that no other host has. The guest starts elsewhere once that is ejected.
	LocalDrives []string `json:"local_drives,omitempty"`
}
