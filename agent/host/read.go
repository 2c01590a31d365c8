package host

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// clockTick is the unit of CPU time in /proc. It is the same on all architectures with KVM.
const clockTick = 10 * time.Millisecond

func (r *Reader) readCPU(s *Status, absent func(string, error)) error {
	b, err := readFile(filepath.Join(r.sys, "devices/system/cpu/online"))
	if err != nil {
		return fmt.Errorf("count the online CPUs: %w", err)
	}
	cpus, err := parseCPUList(b)
	if err != nil || len(cpus) == 0 {
		return fmt.Errorf("count the online CPUs: %w", errors.Join(err, errors.New("is sysfs mounted?")))
	}
	s.CPU = CPU{Online: len(cpus), Speed: measureSpeed()}
	at, set, err := r.readCPUSet()
	absent("cpu.cpuset", err)
	if len(set) > 0 && len(set) <= len(cpus) {
		s.CPU.CPUSet, s.CPU.CPUSetAt, cpus = len(set), at, set
	}
	cpus, s.IsolatedCPUs, err = r.splitIsolated(cpus)
	absent("isolated_cpus", err)
	s.CPU.Threads = len(cpus)
	cores, err := r.listPhysicalCores(cpus)
	absent("cpu.physical", err)
	s.CPU.Physical = len(cores)
	s.CPU.EfficiencyCores, s.CPU.EfficiencySpeed = r.findEfficiencyCores(cores)
	at, quota, err := r.cpuQuota()
	absent("cpu.quota", err)
	if quota > 0 {
		s.CPU.Quota, s.CPU.QuotaAt = quota, at
	}
	s.CPU.Cores = s.CPU.CountCores()
	return nil
}

// splitIsolated separates the CPUs that any VM can use from the isolated ones. If a cpuset confines all VMs to
// isolated CPUs, they share those.
func (r *Reader) splitIsolated(cpus []int) (shared, isolated []int, err error) {
	text, err := readFile(filepath.Join(r.sys, "devices/system/cpu/isolated"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return cpus, nil, err
	}
	all, err := parseCPUList(text)
	for _, cpu := range cpus {
		if slices.Contains(all, cpu) {
			isolated = append(isolated, cpu)
		} else {
			shared = append(shared, cpu)
		}
	}
	if len(shared) == 0 {
		return cpus, nil, err
	}
	return shared, isolated, err
}

func (r *Reader) readMemory(s *Status, absent func(string, error)) error {
	var err error
	s.Memory, err = r.readMemoryUsage()
	if err != nil {
		return fmt.Errorf("read the size of the memory: %w", err)
	}
	s.Memory.CapacityMiB = s.Memory.TotalMiB
	at, limit, err := r.memoryLimit()
	absent("memory.limit", err)
	if limit > 0 && limit < s.Memory.TotalMiB {
		s.Memory.LimitMiB, s.Memory.LimitAt, s.Memory.CapacityMiB = limit, at, limit
	}
	s.Memory.HugePages, err = r.readHugePages()
	absent("memory.huge_pages", err)
	absent("memory.zfs_cache", r.readZFSCache(&s.Memory))
	s.Memory.MergedMiB, err = r.readMergedMemory()
	absent("memory.merged", err)
	return nil
}

// readHugePages lists the sizes of which the host has pages.
func (r *Reader) readHugePages() ([]HugePages, error) {
	dirs, err := filepath.Glob(filepath.Join(r.sys, "kernel/mm/hugepages/hugepages-*kB"))
	if err != nil {
		return nil, err
	}
	var out []HugePages
	for _, dir := range dirs {
		var size int
		if _, err := fmt.Sscanf(filepath.Base(dir), "hugepages-%dkB", &size); err != nil {
			return nil, fmt.Errorf("%s is not a huge page size: %w", dir, err)
		}
		var pages [3]float64
		for i, name := range []string{"nr_hugepages", "free_hugepages", "resv_hugepages"} {
			b, err := readFile(filepath.Join(dir, name))
			if err != nil {
				return nil, err
			}
			n, err := strconv.ParseUint(strings.TrimSpace(string(b)), 10, 40)
			if err != nil {
				return nil, fmt.Errorf("%s of %s: %w", name, dir, err)
			}
			pages[i] = float64(n) * float64(size) / 1024
		}
		if pages[0] > 0 {
			out = append(out, HugePages{SizeKiB: size, TotalMiB: pages[0], FreeMiB: max(0, pages[1]-pages[2])})
		}
	}
	return out, nil
}

func (r *Reader) readPressure(kind string) (*Pressure, error) {
	proc, err := procfs.NewFS(r.proc)
	if err != nil {
		return nil, err
	}
	stats, err := proc.PSIStatsForResource(kind)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errors.New("the kernel has no pressure stall information; boot with psi=1 to have it")
	}
	// Some kernels have the files even if it is switched off.
	if errors.Is(err, unix.EOPNOTSUPP) {
		return nil, errors.New("pressure stall information is switched off; boot with psi=1 to have it")
	}
	if err != nil {
		return nil, err
	}
	if stats.Some == nil {
		return nil, errors.New(`pressure file has no "some" line`)
	}
	some, full := stats.Some, cmp.Or(stats.Full, &procfs.PSILine{}) // older kernels have no such line for the CPU
	for _, percent := range []float64{some.Avg10, some.Avg60, some.Avg300, full.Avg10, full.Avg60, full.Avg300} {
		if !(percent >= 0 && percent <= 100) {
			return nil, fmt.Errorf("pressure %v is not a percentage", percent)
		}
	}
	if total := max(some.Total, full.Total); total > math.MaxInt64/1000 {
		return nil, fmt.Errorf("pressure total %d is not microseconds", total)
	}
	return &Pressure{
		Some10: some.Avg10 / 100, Some60: some.Avg60 / 100, Some300: some.Avg300 / 100, SomeTotal: time.Duration(some.Total) * time.Microsecond,
		Full10: full.Avg10 / 100, Full60: full.Avg60 / 100, Full300: full.Avg300 / 100, FullTotal: time.Duration(full.Total) * time.Microsecond,
	}, nil
}

func (r *Reader) readLoad() (*Load, error) {
	b, err := readFile(filepath.Join(r.proc, "loadavg"))
	if err != nil {
		return nil, err
	}
	l, err := parseLoadavg(b)
	if err != nil {
		return nil, err
	}
	return &l, nil
}

func (r *Reader) countNUMANodes() (int, error) {
	b, err := readFile(filepath.Join(r.sys, "devices/system/node/online"))
	if errors.Is(err, fs.ErrNotExist) {
		return 0, errors.New("the kernel is built without NUMA")
	}
	if err != nil {
		return 0, err
	}
	nodes, err := parseCPUList(b) // the lists have the same form
	return len(nodes), err
}

func (r *Reader) readDisk() (*Disk, error) {
	if r.dataDir == "" {
		return nil, errors.New("no data directory is configured")
	}
	var st unix.Statfs_t
	if err := unix.Statfs(r.dataDir, &st); err != nil {
		return nil, fmt.Errorf("statfs %s: %w", r.dataDir, err)
	}
	block := float64(st.Bsize)
	return &Disk{TotalMiB: float64(st.Blocks) * block / mib, FreeMiB: float64(st.Bavail) * block / mib}, nil
}

// maxLinks is the largest number of physical interfaces that are listed.
const maxLinks = 64

// readLinks lists the physical interfaces, and not those of VMs or bridges.
func (r *Reader) readLinks() ([]Link, error) {
	dir := filepath.Join(r.sys, "class/net")
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var out []Link
	for _, e := range entries {
		base := filepath.Join(dir, e.Name())
		if _, err := os.Stat(filepath.Join(base, "device")); err != nil {
			continue
		}
		if len(out) == maxLinks {
			return out, fmt.Errorf("only the first %d links are listed", maxLinks)
		}
		out = append(out, readLink(base, e.Name()))
	}
	if len(out) == 0 {
		return nil, errors.New("no interface has a device behind it")
	}
	return out, nil
}

func readLink(base, name string) Link {
	l := Link{Name: name}
	if b, err := readFile(filepath.Join(base, "operstate")); err == nil {
		l.Up = strings.TrimSpace(string(b)) == "up"
	}
	b, err := readFile(filepath.Join(base, "speed"))
	if err == nil {
		l.SpeedMb, err = parseSpeed(b)
	} else if errors.Is(err, unix.EINVAL) || errors.Is(err, fs.ErrNotExist) {
		err = errors.New("the driver does not report a speed, or the link is down")
	}
	if err != nil {
		l.Why = err.Error()
	}
	return l
}
