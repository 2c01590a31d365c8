package vms

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"headroom/agent/host"
	"headroom/agent/platform"
)

// A host has 256 GiB, of which its VMs have 64 and it uses 4 itself. The smallest cache of ZFS has 8,
// and its margin too.
func TestMemoryThatVMsCanHave(t *testing.T) {
	const gib = 1024
	arcstats := func(size int) string {
		return fmt.Sprintf("9 1 0x01 147 39984 1 2\nname type data\nc_min 4 %d\nsize 4 %d\nmemory_available_bytes 3 -5\narc_sys_free 4 %[1]d\n",
			8<<30, size<<30)
	}
	pages := func(size int) int { return size << 30 / os.Getpagesize() }
	const zfs, ksm = "proc/spl/kstat/zfs/arcstats", "sys/kernel/mm/ksm/"
	ksmOf30GiB := func(run string) map[string]string {
		return map[string]string{ksm + "run": run, ksm + "pages_sharing": fmt.Sprintln(pages(30)),
			"proc/100/statm": fmt.Sprintln(pages(70), pages(64), 0, 0, 0, 0, 0), "proc/101/statm": fmt.Sprintln(pages(9), pages(5), pages(2), 0, 0, 0, 0),
			"proc/102/status": "of a process that has just ended"}
	}
	for _, c := range []struct {
		name    string
		files   map[string]string
		meminfo map[string]int // in GiB
		want    float64
	}{
		{"a warm cache", map[string]string{zfs: arcstats(180)}, map[string]int{"MemAvailable": 8}, 236},
		{"a cache that has shrunk", map[string]string{zfs: arcstats(8)}, map[string]int{"MemAvailable": 180}, 236},
		{"a pool just after the boot", map[string]string{zfs: arcstats(1), "proc/spl/kstat/zfs/rpool/state": "ONLINE\n"},
			map[string]int{"MemAvailable": 187}, 236},
		{"ZFS that is not used", map[string]string{zfs: arcstats(0)}, map[string]int{"MemAvailable": 188}, 252},
		{"statistics that are broken", map[string]string{zfs: "size 4 many\n"}, map[string]int{"MemAvailable": 8}, 72},
		{"KSM saves 30 GiB", ksmOf30GiB("1\n"), map[string]int{"MemAvailable": 218, "AnonPages": 37}, 252},
		{"KSM is stopped, and its pages stay merged", ksmOf30GiB("0\n"), map[string]int{"MemAvailable": 218, "AnonPages": 37}, 252},
		{"KSM is stopped, and 20 GiB have changed since", ksmOf30GiB("0\n"), map[string]int{"MemAvailable": 198, "AnonPages": 57}, 252},
		{"KSM is stopped, and counts VMs that have left", ksmOf30GiB("0\n"), map[string]int{"MemAvailable": 188, "AnonPages": 67}, 252},
		{"20 GiB are swapped out, and still cached", nil,
			map[string]int{"MemAvailable": 168, "SwapCached": 20, "Active(anon)": 50, "Inactive(anon)": 38, "AnonPages": 67, "Shmem": 1}, 252},
		{"20 GiB have come back from swap", nil,
			map[string]int{"MemAvailable": 188, "SwapCached": 20, "Active(anon)": 50, "Inactive(anon)": 18, "AnonPages": 67, "Shmem": 1}, 252},
	} {
		root := t.TempDir()
		files := map[string]string{"sys/devices/system/cpu/online": "0-7\n", "proc/meminfo": fmt.Sprintf("MemTotal: %d kB\n", 256<<20)}
		maps.Copy(files, c.files)
		for name, size := range c.meminfo {
			files["proc/meminfo"] += fmt.Sprintf("%s: %d kB\n", name, size<<20)
		}
		for name, text := range files {
			path := filepath.Join(root, name)
			if os.MkdirAll(filepath.Dir(path), 0o755) != nil || os.WriteFile(path, []byte(text), 0o644) != nil {
				t.Fatal(name)
			}
		}
		status, err := host.New(host.Options{ProcRoot: root + "/proc", SysRoot: root + "/sys"}).Status()
		if err != nil {
			t.Fatal(err)
		}
		m, _ := newTestMonitor(t, nil)
		m.vms["v"] = &trackedVM{VM: VM{Domain: platform.Domain{MaxMemoryMiB: 64 * gib}, ResidentMiB: 64 * gib}}
		m.SetHostStatus(time.Unix(1000, 0), status)
		if got := m.CapacityMemory(0) / gib; got != c.want {
			t.Errorf("%s: VMs can have %v GiB, want %v", c.name, got, c.want)
		}
	}
}
