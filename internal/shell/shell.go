// Package shell quotes the arguments of the commands that headroom advises, so that an operator can paste
// them whatever the names of guests, hosts, pools and files are. Begin at Quote.
//
// The package runs nothing, and must import only the standard library.
package shell

import (
	"regexp"
	"slices"
	"strings"
)

var plainWord = regexp.MustCompile(`^[\w.:/@+-]+$`)

// Quote returns a text as one word of a POSIX shell.
func Quote(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	return Enclose(word)
}

// QuoteGuest is Quote for a command that takes a guest's name or UUID. No quotes keep a name such as "-x" from being read as an option.
func QuoteGuest[ID ~string](name string, uuid ID) string {
	if strings.HasPrefix(name, "-") && uuid != "" {
		return Quote(string(uuid))
	}
	return Quote(name)
}

// Enclose is Quote for a script, whose values are in quotes even if they need none.
func Enclose(word string) string { return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'" }

// Join quotes each word, and separates them by spaces.
func Join(words ...string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = Quote(word)
	}
	return strings.Join(quoted, " ")
}

// FormatCommand returns a command line whose operands are quoted, and cannot pass for options: if one begins with "-",
// all follow "--". command and flags are shell text.
func FormatCommand(command, flags string, operands ...string) string {
	parts := []string{command, Join(operands...), flags}
	if slices.ContainsFunc(operands, func(operand string) bool { return strings.HasPrefix(operand, "-") }) {
		parts = []string{command, flags, "--", Join(operands...)}
	}

	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), " ")
}

// FormatWake returns the command that wakes a sleeping host.
func FormatWake(host string) string { return FormatCommand("headroom power wake", "", host) }

// FormatUndefine returns the command that removes a second definition of a VM. Plain "virsh undefine" would delete
// the TPM state, which on shared storage is that of the running VM.
func FormatUndefine(vmName string) string {
	return FormatCommand("virsh undefine", "--keep-nvram --keep-tpm", vmName)
}
