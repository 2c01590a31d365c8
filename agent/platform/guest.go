package platform

// OtherGuest is a guest of a host that is no VM which the platform lists as running. A container that the platform
// lists is also a Domain of the same name.
type OtherGuest struct {
	Name string
	Kind GuestKind
	// Reason is the Domain.Reason of a guest that is shut off; empty: it is not known.
	Reason string
	// Advice says how an operator moves it, with HOST for the destination, or what else to do.
	Advice string
	// Reference is the Domain.Reference of a guest that is shut off.
	Reference string
	// IsTemplate is true for a guest that cannot start.
	IsTemplate bool
	// IsHidden is true for a running guest of the platform that the agent has no privilege to see.
	IsHidden bool
}

// GuestKind says why a guest does not migrate live.
type GuestKind string

// The kinds of other guests.
const (
	GuestContainer GuestKind = "container" // it runs
	GuestUnseen    GuestKind = "unseen"    // a VM that runs, and that the platform does not show to the agent
	GuestShutOff   GuestKind = "shut off"  // a VM or a container
)

// Runs reports whether the guest would be hit by a reboot of its host.
func (g OtherGuest) Runs() bool { return g.Kind != GuestShutOff }
