package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// scatterData makes QEMU's scan of an image take long.
const scatterData = `
for g in $(seq 8 399); do echo "write -q -P 1 $((g * 512))M 4k"; done | qemu-io app.img >/dev/null`

// countAppended returns how many clusters of the appender's run an image has, and how many it lacks between them.
func countAppended(t *testing.T, imageMap string) (present, missing int64) {
	t.Helper()

	const begin, end, clusterBytes = 1 << 30, 4 << 30, 64 << 10

	var extents []struct {
		Start, Length int64
		Depth         int
		Data          bool
	}
	if err := json.Unmarshal([]byte(imageMap), &extents); err != nil {
		t.Fatal(err, imageMap)
	}

	next := int64(begin)

	for _, e := range extents {
		if e.Depth == 0 && e.Data && begin <= e.Start && e.Start < end {
			missing += (e.Start - next) / clusterBytes
			present += e.Length / clusterBytes
			next = e.Start + e.Length
		}
	}

	return present, missing
}

// A lab with Debian's QEMU 10.0.2 has the fault. See HEADROOM_LAB_ROOT in the lab's README.
//
//ci:disks
func TestPermittedDiskCopiesKeepAllWrites(t *testing.T) {
	const overlay = `qemu-img convert -O qcow2 $boot app-base.qcow2
		qemu-img create -q -f qcow2 -F qcow2 -b $PWD/app-base.qcow2 app.img 200G` + scatterData

	site := newStorageSite(t)
	boot := "boot=" + assembleGuest(t, appenderSource) + "\n"

	version := site.mustRun(0, "qemu-system-x86_64 --version | head -1")
	t.Log(version)

	for name, c := range map[string]struct {
		create, driver string
		isRefused      bool
	}{
		"overlay": {overlay, "type='qcow2'", strings.Contains(version, "version 10.0.2 ")},
		"qcow2": {
			create: "qemu-img convert -O qcow2 $boot app.img; qemu-img resize -q app.img 2G",
			driver: "type='qcow2' discard='unmap'",
		},
		"raw": {create: "cp $boot app.img; truncate -s 2G app.img", driver: "type='raw'"},
	} {
		for round := range *copies {
			site.runCase(fmt.Sprint(name, round), func(s storageSite) {
				s.mustRun(0, boot+c.create)
				s.startWriter(c.driver)
				s.mustRun(0, ": >/var/log/libvirt/qemu/app.log; virsh desc app --live 'its log was rotated'")

				if c.isRefused {
					s.mustRefuse(0, "move app h1 --delete-source", "restart it with QEMU 10.0.9")
					s.mustRun(0, awaitWrites+"; virsh destroy app; await 'move app h1 --delete-source'")
				} else {
					s.mustRun(0, "move app h1 --delete-source")
					s.mustRun(1, awaitWrites+"; virsh destroy app")
				}

				const readMap = "qemu-img convert -S 64k -O qcow2 $(disk app) app-dense.qcow2; qemu-img map --output=json app-dense.qcow2"

				present, missing := countAppended(s.t, s.mustRun(1, readMap))
				if missing > 0 || present == 0 {
					s.t.Errorf("%d acknowledged writes have arrived, and %d are missing", present, missing)
				}
			})
		}
	}
}
