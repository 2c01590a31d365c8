package host

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/prometheus/procfs"
)

// readMeminfo returns an error for a line without a value, on which procfs panics.
func (r *Reader) readMeminfo() (info procfs.Meminfo, err error) {
	defer func() {
		if recover() != nil {
			err = errors.New("meminfo has a line without a value")
		}
	}()

	proc, err := procfs.NewFS(r.proc)
	if err != nil {
		return info, err
	}
	return proc.Meminfo()
}

func (r *Reader) readMemoryUsage() (Memory, error) {
	info, err := r.readMeminfo()
	if err != nil {
		return Memory{}, err
	}
	if toMiB(info.MemTotal) == 0 || info.MemAvailable == nil {
		return Memory{}, errors.New("meminfo lacks MemTotal or MemAvailable")
	}

	// A page that was written to swap stays in memory until the kernel needs the room, but MemAvailable leaves it out.
	// SwapCached also has the pages that a process has taken back, so only those count that nobody has mapped.
	unmapped := toMiB(info.ActiveAnon) + toMiB(info.InactiveAnon) - toMiB(info.AnonPages) - toMiB(info.Shmem)
	return Memory{
		TotalMiB:     toMiB(info.MemTotal),
		AvailableMiB: toMiB(info.MemAvailable) + max(0, min(toMiB(info.SwapCached), unmapped)),
		SwapUsedMiB:  max(0, toMiB(info.SwapTotal)-toMiB(info.SwapFree)),
	}, nil
}

// toMiB converts a field of meminfo. A missing one is 0.
func toMiB(kib *uint64) float64 {
	if kib == nil {
		return 0
	}
	return float64(*kib) / 1024
}

// readStat reads the context switches, the boot time and the CPU times.
func (r *Reader) readStat(s *Status, absent func(string, error)) {
	stat, err := r.readKernelStat()
	absent("context_switches", err)
	absent("cpu.busy_ns", err)
	if err != nil {
		return
	}

	if stat.BootTime > 0 {
		s.BootedAt = time.Unix(int64(stat.BootTime), 0)
	}
	s.Switches = stat.ContextSwitches

	cpu := stat.CPUTotal // User includes the time of guests
	s.CPU.Busy = roundToTicks(cpu.User + cpu.Nice + cpu.System + cpu.IRQ + cpu.SoftIRQ)
	s.CPU.Stolen = roundToTicks(cpu.Steal)
}

func (r *Reader) readKernelStat() (procfs.Stat, error) {
	proc, err := procfs.NewFS(r.proc)
	if err != nil {
		return procfs.Stat{}, err
	}

	stat, err := proc.Stat()
	isEmpty := stat.CPUTotal == procfs.CPUStat{} // procfs skips the lines that it does not know
	if err == nil && isEmpty {
		return stat, errors.New("stat lacks the time of all CPUs")
	}
	return stat, err
}

// roundToTicks undoes the rounding errors of the seconds in which procfs reports clock ticks.
func roundToTicks(seconds float64) time.Duration {
	return time.Duration(math.Round(seconds/clockTick.Seconds())) * clockTick
}

func (r *Reader) readProcessUsage() (*ProcessUsage, error) {
	proc, err := procfs.NewFS(r.proc)
	if err != nil {
		return nil, err
	}
	self, err := proc.Self()
	if err != nil {
		return nil, err
	}
	stat, err := self.Stat()
	if err != nil {
		return nil, fmt.Errorf("read the agent's stat: %w", err)
	}

	return &ProcessUsage{
		CPU:     roundToTicks(stat.CPUTime()),
		Threads: stat.NumThreads,
		RSSMiB:  float64(stat.ResidentMemory()) / mib,
	}, nil
}
