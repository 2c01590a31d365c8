// Package guestcmd builds the shell commands with which an operator stops and starts guests. Agents run none of them.
// Their values come from agents, so each is checked first. Begin at Guest.Validate and Restarts.FormatScript.
package guestcmd

import (
	"fmt"
	"regexp"
	"strings"

	"headroom/internal/shell"
)

// Tool is the platform's program that controls a guest. The record of a rolling maintenance stores these words.
type Tool string

// The tools.
const (
	QM    Tool = "qm"
	PCT   Tool = "pct"
	Virsh Tool = "virsh"
	Incus Tool = "incus"
)

// Guest says how its platform's own tool finds a guest.
type Guest struct {
	Tool Tool `json:"tool"` // qm, pct, virsh or incus
	// Reference is a vmid, a UUID, or PROJECT/NAME.
	Reference string `json:"reference"`
}

var (
	plainVMID = regexp.MustCompile(`^[1-9]\d{2,8}$`)
	plainName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`)

	referenceForms = map[Tool]*regexp.Regexp{
		QM:    plainVMID,
		PCT:   plainVMID,
		Virsh: regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`),
		Incus: regexp.MustCompile(`^\w[\w.-]{0,63}/[A-Za-z0-9][A-Za-z0-9-]{0,62}$`),
	}
)

// IsPlainName reports whether the name of a cluster, a node or a guest is safe in a root shell.
func IsPlainName(name string) bool { return plainName.MatchString(name) }

// IsPlainVMID reports whether a word is a vmid, and so safe in a root shell.
func IsPlainVMID(word string) bool { return plainVMID.MatchString(word) }

// Validate must succeed before any command is used.
func (g Guest) Validate() error {
	form, isKnown := referenceForms[g.Tool]
	if !isKnown || !form.MatchString(g.Reference) {
		return fmt.Errorf("headroom has no command for the guest %.80q of %.20q", g.Reference, g.Tool)
	}

	return nil
}

// HasOneOwner reports whether the platform keeps the guest from starting on a second host.
func (g Guest) HasOneOwner() bool { return g.Tool != Virsh }

// shutdownTimeout is for how many seconds one request waits. When it ends, no tool forces the guest off.
const shutdownTimeout = "60"

// FormatShutdown returns a command that asks the guest to shut down. It may be repeated, and may end before the guest has.
// It does nothing to a guest that a stop would delete.
func (g Guest) FormatShutdown() string {
	switch g.Tool {
	case Virsh:
		return g.formatCommand("dominfo") + " | grep -q '^Persistent: *yes' && " + g.formatCommand("shutdown")
	case Incus:
		return g.formatCommand("config", "show") + " | grep -qx 'ephemeral: false' && " +
			g.formatCommand("stop") + " --timeout " + shutdownTimeout
	}

	return g.formatCommand("shutdown") + " --timeout " + shutdownTimeout
}

// FormatListPassingDevices returns a command that prints something if the running guest has more disks, interfaces or
// host devices than its definition. It is empty for a platform that stores each change.
func (g Guest) FormatListPassingDevices() string {
	if g.Tool != Virsh {
		return ""
	}

	const count = " | grep -cE '^ *<(disk|interface|hostdev) ')"

	live, defined := g.formatCommand("dumpxml"), g.formatCommand("dumpxml", "--inactive")

	return `[ "$(` + live + count + `" -le "$(` + defined + count + `" ] || echo more`
}

// FormatStart returns a command that starts the guest.
func (g Guest) FormatStart() string { return g.formatCommand("start") }

// FormatStatus returns a command whose output ReadStatus takes.
func (g Guest) FormatStatus() string {
	switch g.Tool {
	case Virsh:
		return g.formatCommand("domstate")
	case Incus:
		return g.formatCommand("info") + " | sed -n 's/^Status: //p'"
	}

	return g.formatCommand("status")
}

// Status is what a guest's own host says about it.
type Status int

// A guest that is paused, has crashed, or is on its way is in another state.
const (
	InOtherState Status = iota
	Running
	ShutOff
)

// ReadStatus takes the output of FormatStatus.
func ReadStatus(output string) Status {
	switch strings.TrimPrefix(strings.ToLower(strings.TrimSpace(output)), "status: ") {
	case "running", "idle": // Xen calls a guest idle that waits for work
		return Running
	case "stopped", "shut off":
		return ShutOff
	}

	return InOtherState
}

func (g Guest) formatCommand(verb ...string) string {
	words := append([]string{string(g.Tool)}, verb...)

	if project, name, isInProject := strings.Cut(g.Reference, "/"); isInProject {
		return shell.Join(append(words, name, "--project", project)...)
	}

	return shell.Join(append(words, g.Reference)...)
}
