package machines

import (
	"os"
	"strings"
)

// KVM on an emulated processor sometimes crashes the kernel of its machine. The console then has a stack trace and a panic.

const (
	panicMessage = "Kernel panic - not syncing"
	// bpfFrame begins the name of an eBPF program in a stack trace. These programs are the only part of headroom in the kernel.
	bpfFrame = "bpf_prog_"
)

func (m *Machine) readConsole() string {
	text, _ := os.ReadFile(m.group.outsidePath(m.Name() + ".console")) // a machine without output has not crashed
	return string(text)
}

// FindKernelPanic returns the beginning of a panic on the machine's console; "" if there is none.
func (m *Machine) FindKernelPanic() string {
	text := m.readConsole()
	at := strings.Index(text, panicMessage)
	if at < 0 {
		return ""
	}
	return text[at:min(len(text), at+1000)]
}

// FindUnrelatedCrash returns the end of the console of a machine whose kernel has panicked outside of all eBPF
// programs; "" if there is none.
func (g *Group) FindUnrelatedCrash() string {
	for _, m := range g.machines {
		if console := m.readConsole(); isUnrelatedCrash(console) {
			return m.Name() + ": " + lastLines(console, 80)
		}
	}
	return ""
}

func isUnrelatedCrash(console string) bool {
	return strings.Contains(console, panicMessage) && !strings.Contains(console, bpfFrame)
}
