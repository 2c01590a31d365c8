package e2e

import (
	"strconv"
	"testing"
)

// A quiet VM is copied in one pass, whose beginning QEMU 11.1 no longer announces.
//
//ci:measured
func TestMemoryIsCompressedInTheFirstPass(t *testing.T) {
	const (
		filledBytes = 48 << 20
		// The VM has no operating system, so the test writes to QEMU's mapping of its RAM.
		startVM = `image app.qcow2 1; define app; virsh -q 'setmaxmem app 80M --config; setmem app 80M --config'; start app
			qemu=$(cat /run/libvirt/qemu/app.pid)
			while IFS='- ' read -r from to rights; do
				if [[ $rights = rw* && $rights != rwx* ]] && ((0x$to - 0x$from >= 80 << 20)); then ram=$((0x$from)); fi
			done </proc/$qemu/maps
			seq -f 'line %g of the memory' 9000000 | head -c 48M |
				dd of=/proc/$qemu/mem bs=1M seek=$((${ram:?} + (16 << 20))) oflag=seek_bytes conv=notrunc status=none`
		printSent = `sent() { cat /sys/class/net/eth0/statistics/tx_bytes; }
			slow_link; before=$(sent); move app h1 >/dev/null; echo $(($(sent) - before))`
	)

	s := prepareStorageSite(t)
	s.startAgents(map[string]string{"migration.compression": "", "planner.reserve_cores": "0"})

	s.mustRun(0, startVM)
	s.awaitMeasured(0)

	sent, err := strconv.Atoi(s.mustRun(0, printSent))
	if err != nil || sent > filledBytes*3/4 {
		t.Errorf("%d of %d bytes have crossed the link: %v", sent, filledBytes, err)
	}

	t.Logf("%d bytes have crossed the link", sent)
}
