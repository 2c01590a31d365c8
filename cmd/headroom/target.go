package main

import (
	"cmp"

	"headroom/internal/shell"
)

// targetHost is the host that a remote operator's command addresses; empty: the command runs on the host itself.
type targetHost string

func (e *env) findTarget() targetHost {
	if e.remoteAccess == nil {
		return ""
	}
	return targetHost(e.remoteAccess.host)
}

// String returns what a message calls the host.
func (t targetHost) String() string { return cmp.Or(string(t), "this host") }

// quoteCommand returns a command of headroom as the operator has to type it for that host.
func (t targetHost) quoteCommand(command string) string {
	if t != "" {
		command += " --on " + shell.Quote(string(t))
	}
	return "`headroom " + command + "`"
}
