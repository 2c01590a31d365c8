package safety

import (
	"cmp"
	"fmt"
	"strings"

	"headroom/internal/version"
)

// GuestState is the run state of a guest. A driver passes a state that has no constant by its platform's name for it.
type GuestState string

// The states that the tables know. Each completes "it is".
const (
	Running  GuestState = "running"
	ShutOff  GuestState = "shut off"
	Paused   GuestState = "paused" // by an operator
	IOError  GuestState = "paused after an I/O error"
	Halted   GuestState = "paused by its hypervisor"
	Sleeping GuestState = "suspended to RAM"
	Crashed  GuestState = "crashed" // with its process preserved
)

// ParseMachineVersion returns the oldest QEMU that has a machine type such as "pc-q35-10.0". The types of
// distributions count only from QEMU 10.0 on.
func ParseMachineVersion(machine string) version.Number {
	name := machine[strings.LastIndex(machine, "-")+1:]
	release, isRHEL := strings.CutPrefix(name, "rhel")

	if isRHEL && !version.Parse(release).IsBefore(version.Number{10, 2}) || name == "questing" || name == "resolute" {
		return version.Number{10, 0}
	}
	return version.Parse(name)
}

// Versions are those of the software that runs a guest.
type Versions struct {
	Libvirt version.Number
	// Machine is the version of QEMU's machine type. Unlike the installed version, it is a lower bound for the
	// guest's present process and for every destination.
	Machine version.Number
}

// stateRule says whether guests in one state migrate.
type stateRule struct {
	// isTested means that a test migrates such a guest to another host and back, with the versions in since.
	isTested bool
	since    Versions
	// remedy leads to a state that migrates. GUEST stands for the guest in the platform's commands.
	remedy string
}

// StateTable lists the guest states of a platform. A state that it lacks does not migrate.
type StateTable map[GuestState]stateRule

const (
	virshResume  = "run `virsh resume GUEST`"
	virshWake    = "run `virsh dompmwakeup GUEST`"
	virshDestroy = "run `virsh destroy GUEST`, which discards its memory, and then start it"
)

// The tables of libvirt's hypervisors.
var (
	QEMUStates = StateTable{
		Running: {isTested: true},
		ShutOff: {isTested: true},
		// The images of a VM that arrives paused stay inactive, and an older QEMU crashes at its next migration.
		Paused:   {isTested: true, since: Versions{Libvirt: version.Number{11, 3}, Machine: version.Number{10, 0}}, remedy: virshResume},
		IOError:  {remedy: "repair its storage, and " + virshResume},
		Halted:   {remedy: virshResume},
		Sleeping: {remedy: virshWake}, // its migration can hang, and cannot be cancelled then
		Crashed:  {remedy: virshDestroy},
	}
	XenStates = StateTable{
		Running:  {isTested: true},
		ShutOff:  {remedy: "run `virsh start GUEST`, and migrate it live"},
		Paused:   {remedy: virshResume},
		Halted:   {remedy: virshResume},
		Sleeping: {remedy: virshWake},
		Crashed:  {remedy: virshDestroy},
	}
)

// NewManagerStates returns the table of Proxmox VE and of Incus. Their drivers know the remedies, in which GUEST stands for the guest.
func NewManagerStates(remedies map[GuestState]string) StateTable {
	table := StateTable{Running: {isTested: true}, ShutOff: {isTested: true}}
	for state, remedy := range remedies {
		table[state] = stateRule{remedy: remedy}
	}
	return table
}

// Check returns why a guest does not migrate in its state, with the remedy. guest must be quoted for a shell.
func (t StateTable) Check(state GuestState, has Versions, guest string) error {
	rule := t[state]
	remedy := cmp.Or(strings.ReplaceAll(rule.remedy, "GUEST", guest), "try again when it is running or shut off")
	if !rule.isTested {
		return fmt.Errorf("it is %s, and migrating in that state is not known to be safe: %s", state, remedy)
	}
	if has.Libvirt.IsBefore(rule.since.Libvirt) || has.Machine.IsBefore(rule.since.Machine) {
		return fmt.Errorf("it is %s, and migrating in that state needs at least libvirt %s and a machine type of QEMU %s: %s",
			state, rule.since.Libvirt, rule.since.Machine, remedy)
	}
	return nil
}
