package vms

import (
	"cmp"
	"fmt"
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
	const zfs, ksm = "proc/spl/kstat/zfs/arcstats", "sys/kernel/mm/ksm/pages_sharing"
	for _, c := range []struct {
		name, file, text string
		available, want  int
		// also is another file, which has a 1.
		also string
	}{
		{"a warm cache", zfs, arcstats(180), 8, 236, ""},
		{"a cache that has shrunk", zfs, arcstats(8), 180, 236, ""},
		{"a pool just after the boot", zfs, arcstats(1), 187, 236, "proc/spl/kstat/zfs/rpool/state"},
		{"ZFS that is not used", zfs, arcstats(0), 188, 252, ""},
		{"statistics that are broken", zfs, "size 4 many\n", 8, 72, ""},
		{"KSM saves 30 GiB", ksm, fmt.Sprintln(30 << 30 / os.Getpagesize()), 218, 252, "sys/kernel/mm/ksm/run"},
		{"KSM is stopped, and counts VMs that have left", ksm, fmt.Sprintln(30 << 30 / os.Getpagesize()), 188, 252, ""},
	} {
		root := t.TempDir()
		files := map[string]string{
			"sys/devices/system/cpu/online": "0-7\n", c.file: c.text,
			"proc/meminfo": fmt.Sprintf("MemTotal: %d kB\nMemFree: %d kB\nMemAvailable: %[2]d kB\nSwapTotal: 0 kB\nSwapFree: 0 kB\n", 256<<20, c.available<<20),
		}
		files["sys/kernel/mm/ksm/run"] = "0\n"
		files[cmp.Or(c.also, "unread")] = "1\n"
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
		if got := m.CapacityMemory(0) / gib; got != float64(c.want) {
			t.Errorf("%s: VMs can have %v GiB, want %d", c.name, got, c.want)
		}
	}
}
