package main

import (
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// machineTimes are the CPU times of the whole machine, in ticks.
type machineTimes struct{ all, stolen uint64 }

func readMachineTimes() (m machineTimes, err error) {
	f, err := os.Open("/proc/stat")
	if err != nil {
		return m, err
	}
	defer f.Close()
	var name string
	var user, nice, system, idle, iowait, irq, softirq, steal uint64
	if _, err := fmt.Fscan(f, &name, &user, &nice, &system, &idle, &iowait, &irq, &softirq, &steal); err != nil {
		return m, fmt.Errorf("/proc/stat: %w", err)
	}
	return machineTimes{all: user + nice + system + idle + iowait + irq + softirq + steal, stolen: steal}, nil
}

// addMachineRows adds figures that show how fast and how quiet the machine was. They
// are needed to compare two runs.
func addMachineRows(r *results, before machineTimes) error {
	after, err := readMachineTimes()
	if err != nil {
		return err
	}
	all := float64(after.all - before.all)
	r.startSection("The machine during this run",
		"Compare figures in microseconds between two runs only if these values are alike; the ratios stay comparable.")
	r.addRow("", "CPU time taken away by the hypervisor of this machine", "%", series{100 * float64(after.stolen-before.stolen) / all})
	var calls series
	for range 11 {
		const n = 20000
		d, err := cpuOf(n, func() error { _ = unix.Getppid(); return nil })
		if err != nil {
			return err
		}
		calls = append(calls, float64(d)/float64(time.Nanosecond))
	}
	r.addRow("", "a system call that does nothing (getppid)", "ns", calls)
	return nil
}
