// Package shell quotes the arguments of the commands that headroom advises, so that an operator can paste
// them whatever the names of VMs and files are. Begin at Quote.
//
// The package runs nothing, and must import only the standard library.
package shell

import (
	"regexp"
	"strings"
)

var plainWord = regexp.MustCompile(`^[\w./+-]+$`)

// Quote returns a text as one word of a POSIX shell.
func Quote(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// FormatUndefine returns the command that removes a second definition of a VM. Plain "virsh undefine" would delete
// the TPM state, which on shared storage is that of the running VM.
func FormatUndefine(vmName string) string {
	return "virsh undefine " + Quote(vmName) + " --keep-nvram --keep-tpm"
}
