package main

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"headroom/tests/lab/wire"
)

const recordsPerReport = 10

// writeRecords writes numbered records to the VM's disks. A record counts when all disks have it.
func (p *player) writeRecords(reportInterval time.Duration, hasTwoDisks bool) {
	if err := unix.Mount("dev", "/dev", "devtmpfs", 0, ""); err != nil {
		fmt.Printf("\nguest: mount /dev: %v\n", err)
		return
	}
	disks := []int{awaitDisk("/dev/vda")}
	if hasTwoDisks {
		disks = append(disks, awaitDisk("/dev/vdb"))
	}
	for n := uint64(0); ; time.Sleep(reportInterval / recordsPerReport) {
		for _, fd := range disks {
			if _, err := unix.Pwrite(fd, wire.Record(n), int64(n)*wire.RecordSize); err != nil {
				fmt.Printf("\nguest: record %d: %v\n", n, err)
				return
			}
		}
		n++
		p.mu.Lock()
		p.records = n
		p.mu.Unlock()
	}
}

// awaitDisk opens a disk as soon as it is attached.
func awaitDisk(device string) (fd int) {
	for {
		if fd, err := unix.Open(device, unix.O_WRONLY|unix.O_SYNC, 0); err == nil {
			return fd
		}
		time.Sleep(time.Second)
	}
}
