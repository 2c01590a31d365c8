package bpf

import (
	"bytes"
	"fmt"
	"os"
)

// maxGuestSearch is how many threads of a VM are looked at for their guest time.
const maxGuestSearch = 2048

// findUnnamedVCPUs gives the role of a virtual CPU to the threads that have run a guest, if QEMU does not
// name its threads. It knows the threads of the last sample. The kernel counts guest time in ticks, so
// a virtual CPU that hardly runs is found late, and until then counts for the emulator.
func (v *vm) findUnnamedVCPUs() {
	p := v.processes[0]
	threads, found := p.counters.threads, 0
	for i := range threads {
		if threads[i].role != roleVCPU {
			continue
		}
		if found++; roleOf(&threads[i].name) == roleVCPU {
			return
		}
	}
	for i := 0; i < min(len(threads), maxGuestSearch) && found < v.target.VCPUs; i++ {
		if t := &threads[i]; t.role == roleEmulator && hasRunGuest(p.pid, t.tid) {
			t.role, p.counters.sawVCPU = roleVCPU, true
			found++
		}
	}
}

func hasRunGuest(pid int, tid uint32) bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/stat", pid, tid))
	return err == nil && hasGuestTime(stat)
}

// hasGuestTime reads field 43 of a thread's stat. Field 2, its name, may have spaces and parentheses.
func hasGuestTime(stat []byte) bool {
	const guestTime = 43 - 3 // among the fields after the name
	fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
	return len(fields) > guestTime && string(fields[guestTime]) != "0"
}
