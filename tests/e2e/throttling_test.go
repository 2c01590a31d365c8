package e2e

import (
	"flag"
	"strings"
	"testing"
)

var copies = flag.Int("copies", 1, "how often to repeat each disk copy of a guest that writes all the time")

// cancelLateInTheCopy waits for the copy of the memory, unless the guest's writes keep that from beginning.
const cancelLateInTheCopy = `await 'migrate app h1 --allow-throttling'
	for try in $(seq 30); do
		virsh domjobinfo app | grep 'Memory processed.*MiB' && break
		sleep 0.2
	done
	headroom migrate app --cancel
`

// QEMU can crash when a synchronous mirror is aborted, most often while the memory is being copied.
//
//ci:disks
func TestCancelledThrottledCopyKeepsTheVMRunning(t *testing.T) {
	s := newStorageSite(t)
	boot := assembleGuest(t, rewriterSource)

	s.mustRun(0, "qemu-img convert -O qcow2 "+boot+" app-base.qcow2")
	s.mustRun(0, "qemu-img create -q -f qcow2 -F qcow2 -b $PWD/app-base.qcow2 app.img 2T; slow_link")
	s.startWriter("type='qcow2'")

	for round := range *copies {
		t.Log(s.mustRun(0, cancelLateInTheCopy+awaitEnd))

		state := s.mustRun(0, "virsh domstate app --reason")
		if !strings.HasPrefix(state, "running") {
			t.Fatalf("after cancellation %d, the VM is %s", round+1, state)
		}

		s.mustRun(0, awaitWrites)
	}
}
