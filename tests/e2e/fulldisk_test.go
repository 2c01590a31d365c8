package e2e

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"time"
)

var spaceAdvice = regexp.MustCompile(`free space on the file system (\S+) until (\d+) MiB are available`)

// fillDisk fills the file system at $disk, including root's reserve.
const fillDisk = "mountpoint -q $disk; cat /dev/zero >>$disk/filler || true; sync -f $disk; cat /dev/zero >>$disk/filler || true\n"

// mountDataDisk gives a host's agent a small ext4 as its data directory, and returns that.
func (s storageSite) mountDataDisk(host int) string {
	node := s.c.Nodes[host]
	disk := filepath.Join(node.Dir(), "data")
	head := "disk=" + disk + "\n"

	s.mustRun(host, head+"truncate -s 256M $disk.img; mkfs.ext4 -q -b 4096 $disk.img; mkdir -p $disk; mount -o loop $disk.img $disk")
	s.t.Cleanup(func() {
		if _, err := node.Stop(); err != nil {
			s.t.Error(err)
		}
		s.mustRun(host, head+"umount $disk; rm $disk.img")
	})
	return disk
}

// The VM's disk is mirrored so slowly that the data disks fill long before the switchover.
//
//ci:disks
func TestDiskThatFillsDuringACopyLeavesTheGuestRunning(t *testing.T) {
	s := prepareStorageSite(t)
	disks := []string{"disk=" + s.mountDataDisk(0) + "\n", "disk=" + s.mountDataDisk(1) + "\n"}
	s.startAgents(nil)
	s.mustRun(0, startLargeVM)
	s.awaitMeasured(0)

	const beginCopy = `tc qdisc replace dev eth0 root tbf rate 10mbit burst 64k latency 50ms
		await "migrate app h1 --allow-throttling"; await_mirror`
	const isRunning = "virsh domstate app | grep running\n"

	for full, role := range []string{"source", "destination"} {
		s.mustRun(0, beginCopy)
		s.mustRun(full, disks[full]+fillDisk)
		s.mustRun(0, awaitEnd+isRunning+`headroom migrations --json | grep "the `+role+`'s journal cannot be written"`)
		s.mustRun(1, "await '! virsh domstate app'")
		s.mustRun(full, disks[full]+hasNoAlarm+"; rm $disk/filler")
	}

	s.mustRun(0, beginCopy+fastLink+awaitEnd+hasNoAlarm)
	s.mustRun(1, isRunning+"holds app 1; "+hasNoAlarm)
}

// The agent is killed on an ext4 that root has filled, including its reserve.
//
//ci:disks
func TestFullDiskAfterACrash(t *testing.T) {
	s := prepareStorageSite(t)
	node := s.c.Nodes[0]
	disk := s.mountDataDisk(0)
	head := "disk=" + disk + "\n"
	s.startAgents(nil)
	s.mustRun(1, "image app.qcow2 1; define app; start app; move app h0 --delete-source")
	s.mustRun(1, "image app2.qcow2 2; define app2")
	s.awaitMeasured(0)

	for range 2 { // the first start frees the unused ends of the logs
		errKill := node.Kill()
		t.Log(s.mustRun(0, head+fillDisk+"df -k $disk"))
		if err := errors.Join(errKill, node.Start(t.Context())); err != nil {
			t.Fatal(err)
		}
	}

	s.mustRun(0, head+fillDisk)
	s.mustRun(0, "await 'headroom health | grep data_disk_full'")
	s.mustRun(0, "headroom migrations | grep 'app .*owned'")
	s.mustRun(0, "await 'migrate app h1 | grep \"free space on\"'; virsh domstate app | grep running")
	s.mustRun(1, "await 'migrate app2 h0 | grep \"free space on\"'; virsh domstate app2")

	health, _ := s.tryScript(0, "headroom health") // fails because of the problem
	advice := spaceAdvice.FindStringSubmatch(health)
	if advice == nil || advice[1] != disk {
		t.Fatalf("health does not say what to free on %s:\n%s", disk, health)
	}
	findLargeFiles := s.mustRefuse(0, "headroom health | grep -A2 data_disk_full; false", "find large files")
	t.Log(s.mustRun(0, head+"cd $disk; "+findLargeFiles+" | grep filler"))

	neededMiB, _ := strconv.Atoi(advice[2]) // it has only digits
	const free = "until [ $(df -k --output=avail $disk | tail -1) -ge %d ]; do truncate -s -1M $disk/filler; done; df -k $disk"
	t.Log(s.mustRun(0, head+fmt.Sprintf(free, neededMiB<<10)))
	waitFor(t, time.Minute, "the problem ends", func() bool {
		_, err := s.tryScript(0, "headroom health | grep data_disk_full")
		return err != nil
	})
	waitReady(t, node.Client)
	s.mustRun(0, "move app h1")
	s.mustRun(1, "holds app 1")
}
