package guestspec

import "time"

// Replica is a copy of a guest's disks on another node, from which it can start after a failure.
type Replica struct {
	Node string `json:"node"`
	// SyncedAt is the time of the data that it has.
	SyncedAt time.Time `json:"synced_at"`
	// DueAt is when its job runs next, or would after the longest gap of its schedule; zero: unknown.
	DueAt time.Time `json:"due_at,omitzero"`
	// IsRecent is false if its job has stopped keeping it current.
	IsRecent bool `json:"recent,omitempty"`
}
