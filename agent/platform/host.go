package platform

import (
	"time"

	"headroom/internal/ha"
)

// HostInfo is what the platform reports about the host.
type HostInfo struct {
	// Platform names what runs the host's VMs, for people. A VM can move only where it is the same.
	Platform string
	// Node is how a manager names the host.
	Node string
	// Maintenance is why the host takes no VM, AdviseOnly why the planner must move none, and
	// Unready why nothing can be planned. Empty: there is no such reason.
	Maintenance, AdviseOnly, Unready string
	// LostPrivileges are those that the agent needs, had at some time since its start, and lacks now.
	LostPrivileges []string `json:"-"`
	// HiddenPools are the resource pools whose rules the agent may no longer read. They hold as they were last read.
	HiddenPools []string `json:"-"`
	// HasUnreadPools is true if guests are in pools that the agent has never been able to read.
	HasUnreadPools bool `json:"-"`
	// TokenExpiresAt is zero unless the agent's token for its manager is known to expire.
	TokenExpiresAt time.Time `json:"-"`
	// WhyStaysOn is why the host must not be switched off, such as a role in its manager; empty: there is no such reason.
	WhyStaysOn string
	// SpareVotes is how many hosts, this one first, can go offline while the platform keeps its quorum; nil: no other
	// host depends on this one's vote.
	SpareVotes *int
	// Votes are for the N+1 verdict. They are zero without a cluster, or while this host has no quorum.
	Votes ha.Votes
	// LacksArbiter is true if the quorum has an arbiter, such as a QDevice, whose vote this host does not get.
	LacksArbiter bool
	// GuestsRunWithoutQuorum is true if a lost quorum only stops the management of guests, and fences no host.
	GuestsRunWithoutQuorum bool

	// DrainAdvice is what the operator of a drain must also do on the platform; empty: nothing.
	DrainAdvice string
	// Balancer is nil unless the platform moves guests by load itself.
	Balancer *Balancer `json:"-"`

	// OtherGuests are those that are not among the VMs that run.
	OtherGuests []OtherGuest
	// CopySpeed is that of the port over which a manager copies VMs, and CopyLimit what it allows a copy, in
	// bytes/s. 0: not known, and no limit.
	CopySpeed, CopyLimit float64

	UUID      string
	CPUModel  string
	CPU       string // what VMs with host-passthrough see, as in Hardware
	CPUs      int
	MemoryMiB float64
	Version   string
	// CPUType is the best generic CPU type of Proxmox VE that the node has. A better one sorts later.
	CPUType string
	// MachineTypes are those that QEMU can emulate here.
	MachineTypes []string
	Networks     []string // libvirt networks and bridges on this host
	Pools        []string // active storage pools
	Nodes        []Node
	// Processor is vendor, family, model and stepping, such as "Intel-6-85.7"; "" if they are not
	// known. Unlike CPUModel it does not change with libvirt's version.
	Processor string
	// SecurityModels are those with which libvirt confines VMs, such as "apparmor".
	SecurityModels []string
	// BalloonTarget is the share of its memory in use from which the manager inflates balloons; 0: it does not.
	BalloonTarget float64 `json:"-"`
}

// Balancer is a platform's own load balancer. headroom leaves all load balancing to it, and the guests that it may move.
type Balancer struct {
	// Name is for people, such as "HA's balancer".
	Name string
	// RefillRemedy keeps it from sending guests to this host after a drain; empty: it would send none.
	RefillRemedy string
}

// MayRefill reports whether the balancer may send guests to this host although it is drained. b may be nil.
func (b *Balancer) MayRefill() bool { return b != nil && b.RefillRemedy != "" }

// DescribeRefill states what MayRefill reports.
func (b *Balancer) DescribeRefill() string { return b.Name + " may refill this host at any time" }

// Node is one NUMA node of a host.
type Node struct {
	ID        int
	MemoryMiB float64
	CPUs      []int // online CPUs
	// HugePagesMiB is the part of MemoryMiB in huge pages, by their size in KiB.
	HugePagesMiB map[int]float64
}

// Finding is the result of one check of `headroom doctor`, which prints it with --json.
type Finding struct {
	Check string `json:"check"`
	Grade Grade  `json:"grade"`
	What  string `json:"what"`
	Fix   string `json:"fix,omitempty"` // what to do about it
}

// AgentCheck names the check of whether the agent runs and may move VMs.
const AgentCheck = "agent"

// Grade says how bad a finding is.
type Grade string

// With GradeWarn the agent works without some feature, and with GradeFail it does not work.
const (
	GradeOK   Grade = "ok"
	GradeWarn Grade = "warn"
	GradeFail Grade = "fail"
)
