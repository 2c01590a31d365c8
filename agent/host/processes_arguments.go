package host

import (
	"slices"
	"strings"
)

// Arguments are the command line of a process, with its program.
type Arguments []string

// ReadArguments returns none for a kernel thread, and for a process that has ended.
func (p Process) ReadArguments() Arguments {
	arguments, _ := p.proc.CmdLine() // the process may have ended

	return arguments
}

// FindOption returns the value of an option with one of some names, as in "--id 1" or "--id=1"; empty: there is none.
func (all Arguments) FindOption(names ...string) string {
	for i, argument := range all {
		name, value, hasValue := strings.Cut(argument, "=")

		switch {
		case !slices.Contains(names, name):
		case hasValue:
			return value
		case i+1 < len(all):
			return all[i+1]
		}
	}

	return ""
}
