package guestspec

// File is a file that the destination must have with the same size, such as firmware.
type File struct {
	Path string `json:"path"`
	Size int64  `json:"size"`
	// VirtualSize counts instead if the file is a qcow2 image. It is 0 for any other.
	VirtualSize int64 `json:"virtual_size,omitempty"`
}

// Claim is something that a VM needs of a host besides capacity: a file, a secret, a free port, a network that leads
// somewhere. Its source finds it, and a destination's driver looks for it. A host ignores the kinds that it does not
// know.
type Claim struct {
	Kind  string `json:"kind"`
	Value string `json:"value,omitempty"`
	// Place says what in the VM's definition names it.
	Place string `json:"place,omitempty"`
	// Detail is what tells it from another thing of that name.
	Detail string `json:"detail,omitempty"`
	// Saved means that only the VM's next start needs it. It must be permitted, and need not be there.
	Saved bool `json:"saved,omitempty"`
	// Element binds the acceptance of a finding to one part of the definition, if Value and Detail do not.
	Element string `json:"element,omitempty"`
	// IsForAllGuests marks a finding that one acceptance covers in every guest, whatever its Value.
	IsForAllGuests bool `json:"all_guests,omitempty"`
}
