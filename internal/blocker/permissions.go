package blocker

// Permissions are an operator's consents for a migration or a drain. They also hold for the guest's return.
// Their JSON form is stored, and is part of the API.
type Permissions struct {
	// WithDisks lets a VM take along the disks that only its host has.
	WithDisks bool `json:"with_disks,omitempty"`
	// Offline lets a guest move that is shut off. A running VM migrates live regardless.
	Offline bool `json:"offline,omitempty"`
	// RestartContainers lets a running container move with a restart.
	RestartContainers bool `json:"restart_containers,omitempty"`
	// Overcommit lets a guest go to a host on which it only fits at measured use.
	Overcommit bool `json:"overcommit,omitempty"`
}

// Join returns what either permits.
func (p Permissions) Join(other Permissions) Permissions {
	return Permissions{
		WithDisks:         p.WithDisks || other.WithDisks,
		Offline:           p.Offline || other.Offline,
		RestartContainers: p.RestartContainers || other.RestartContainers,
		Overcommit:        p.Overcommit || other.Overcommit,
	}
}
