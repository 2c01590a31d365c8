package host

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

const swapsHeader = "Filename Type Size Used Priority\n"

func newSwappingFixture(swaps string) fixture {
	return newFixture().with(fixture{
		"proc/meminfo":               "MemTotal: 1048576 kB\nMemAvailable: 1024 kB\nSwapTotal: 4096 kB\nSwapFree: 1024 kB\n",
		"proc/swaps":                 swapsHeader + swaps,
		"proc/vmstat":                "pgpgin 5\npswpin 70\npswpout 9\n",
		"proc/self/mountinfo":        "20 1 8:2 / / rw - ext4 /dev/sda2 rw\n21 20 0:33 / /data rw - btrfs /dev/sdb rw\n",
		"sys/class/block/dm-1/stat":  "  10 1 80 200 5 0 40 9000 0 1 1\n",
		"sys/class/block/zram0/stat": "  50 0 400 1 0 0 0 0 0 1 1\n",
		"sys/class/block/sda2/stat":  "  7 0 56 70 0 0 0 0 0 1 1\n",
	})
}

func TestSwapReadsAreThoseOfDevicesInUse(t *testing.T) {
	for swaps, want := range map[string]SwapReads{
		"/dev/dm-1 partition 9 1 -2\n":                               {70, 10, 200 * time.Millisecond},
		"/dev/dm-1 partition 9 0 -2\n/dev/zram0 partition 9 1 100\n": {70, 50, time.Millisecond},
		"/swap1 file 9 1 -2\n/swap\\0402 file 9 1 -3\n":              {70, 7, 70 * time.Millisecond},
		"/dm-1\\040(deleted) partition 9 1 -2\n":                     {70, 10, 200 * time.Millisecond},
		"/data/swap file 9 1 -2\n":                                   {Pages: 70},
	} {
		reader := newSwappingFixture(swaps).reader(t, "")
		numbers := filepath.Join(reader.sys, "dev/block")
		if err := os.MkdirAll(numbers, 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink("../../block/sda/sda2", filepath.Join(numbers, "8:2")); err != nil {
			t.Fatal(err)
		}

		status, err := reader.Status()
		if err != nil || status.SwapReads == nil || *status.SwapReads != want {
			t.Errorf("%q: %+v, %v, %s; want %+v", swaps, status.SwapReads, err, status.Absent["swap_reads"], want)
		}
	}
}

func TestUnreadableSwapCountersAreAbsent(t *testing.T) {
	for name, m := range map[string]fixture{
		"no such device": newSwappingFixture("/dev/gone partition 9 1 -2\n"),
		"short line":     newSwappingFixture("/dev/dm-1 partition\n"),
		"no numbers":     newSwappingFixture("/dev/dm-1 partition 9 1 -2\n").with(fixture{"sys/class/block/dm-1/stat": "-1 x"}),
	} {
		status, err := m.read(t, "")
		if err != nil || status.SwapReads != nil || status.Absent["swap_reads"] == "" {
			t.Errorf("%s: %+v, %v; absent: %v", name, status.SwapReads, err, status.Absent)
		}
	}
}
