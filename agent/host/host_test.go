package host

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// fixture has the content of files by their paths.
type fixture map[string]string

// newFixture returns the files of a machine with 8 CPUs and 16 GiB, and without limits.
func newFixture() fixture {
	m := fixture{
		"sys/devices/system/cpu/online":  "0-7\n",
		"sys/devices/system/node/online": "0-1\n",
		"proc/vmstat":                    "pswpin 0\n", "proc/swaps": "Filename Type Size Used Priority\n",
		"proc/meminfo": "MemTotal:       16777216 kB\nMemFree:  1 kB\n" +
			"MemAvailable:    8388608 kB\nSwapTotal: 2048 kB\nSwapFree: 1024 kB\nHugePages_Total:       0\n",
		"proc/pressure/cpu":    "some avg10=12.50 avg60=1.00 avg300=0.10 total=1500000\n",
		"proc/pressure/memory": "some avg10=0.00 avg60=0.00 avg300=0.00 total=0\nfull avg10=0.00 avg60=0.00 avg300=0.00 total=7\n",
		"proc/pressure/io":     "some avg10=0.00 avg60=0.00 avg300=0.00 total=0\nfull avg10=50.00 avg60=0.00 avg300=0.00 total=0\n",
		"proc/diskstats":       "",
		"proc/loadavg":         "0.20 0.18 0.12 3/80 11206\n",
		"proc/stat":            "cpu  100 200 300 4 5 600 700 800 900 0\ncpu0 1\nintr 5 6\nctxt 987654\nbtime 7\n",
		"proc/self/stat": "42 (head) room) S 1 42 42 0 -1 4194560 1 2 3 4 150 50 0 0 20 0 9 0 100 1000000 2560 18446744073709551615" +
			strings.Repeat(" 0", 27),
		"sys/class/net/eth0/speed":     "10000\n",
		"sys/class/net/eth0/operstate": "up\n",
		"sys/class/net/eth0/device/x":  "",
		"sys/class/net/vnet3/speed":    "10\n",
	}
	for cpu := range 8 {
		m[siblingsOf(cpu)] = fmt.Sprintln(cpu)
	}
	return m
}

func siblingsOf(cpu int) string {
	return fmt.Sprintf("sys/devices/system/cpu/cpu%d/topology/thread_siblings_list", cpu)
}

func (m fixture) with(files fixture) fixture {
	for name, content := range files {
		m[name] = content
	}
	return m
}

func (m fixture) without(name string) fixture {
	delete(m, name)
	return m
}

// read writes the files and reads the status from them.
func (m fixture) read(t *testing.T, cgroup string) (Status, error) {
	t.Helper()
	return m.reader(t, cgroup).Status()
}

// reader writes the files and returns a Reader of them.
func (m fixture) reader(t *testing.T, cgroup string) *Reader {
	t.Helper()
	root := t.TempDir()
	if err := os.MkdirAll(filepath.Join(root, "proc/42"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("42", filepath.Join(root, "proc/self")); err != nil {
		t.Fatal(err)
	}

	for name, content := range m {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return New(Options{ProcRoot: filepath.Join(root, "proc"), SysRoot: filepath.Join(root, "sys"), MachineCgroup: cgroup, DataDir: root})
}

// TestUplinks: a bond carries what VMs in its two VLANs send to other machines, taps do not.
func TestUplinks(t *testing.T) {
	m := newFixture().with(fixture{
		"sys/class/net/br0/brif/vnet3/x": "", "sys/class/net/br0/brif/bond0.7/x": "",
		"sys/class/net/br1/brif/bond0.8/x":    "",
		"sys/class/net/bond0.7/lower_bond0/x": "", "sys/class/net/bond0.8/lower_bond0/x": "",
		"sys/class/net/bond0/speed": "20000\n", "sys/class/net/bond0/bonding/x": "", "sys/class/net/bond0/lower_eth0/x": "",
		"sys/class/net/virbr0/brif/vnet4/x": "",
	})
	for _, member := range []string{"eth0", "bond0.7", "bond0.8"} {
		m["sys/class/net/"+member+"/master"] = ""
	}
	got, err := m.reader(t, "").FindUplinks()
	ports := []Uplink{{Name: "bond0", BytesPerSecond: 2.5e9, Taps: []string{"vnet3"}, Members: []Uplink{{Name: "eth0", BytesPerSecond: 1.25e9}},
		Bridges: []Bridge{{Name: "bond0"}, {Name: "br0", Taps: []string{"vnet3"}}, {Name: "br1"}}}}
	if want := (Uplinks{Names: []string{"bond0"}, BytesPerSecond: 2.5e9, Ports: ports}); err != nil || !cmp.Equal(got, want) {
		t.Errorf("%+v, %v, want %+v", got, err, want)
	}
	m["sys/class/net/bond0/speed"] = "-1\n"
	if got, err := m.reader(t, "").FindUplinks(); err == nil || got.BytesPerSecond > 0 {
		t.Errorf("%+v without a speed, %v", got, err)
	}
	if _, err := newFixture().reader(t, "").FindUplinks(); err == nil {
		t.Error("uplinks without a bridge")
	}
}

func TestStatusOfABareMachine(t *testing.T) {
	got, err := newFixture().read(t, "machine.slice")
	if err != nil {
		t.Fatal(err)
	}
	if got.Disk == nil || got.Disk.TotalMiB < got.Disk.FreeMiB || got.Disk.TotalMiB <= 0 {
		t.Errorf("disk %+v", got.Disk)
	}
	got.Disk = nil // that of the machine that runs the test
	want := Status{
		CPU:            CPU{Online: 8, Threads: 8, Physical: 8, Cores: 8, Busy: 19 * time.Second, Stolen: 8 * time.Second},
		Memory:         Memory{TotalMiB: 16384, AvailableMiB: 8192, CapacityMiB: 16384, SwapUsedMiB: 1},
		CPUPressure:    &Pressure{Some10: 0.125, Some60: 0.01, Some300: 0.001, SomeTotal: 1500 * time.Millisecond},
		MemoryPressure: &Pressure{FullTotal: 7 * time.Microsecond},
		IOPressure:     &Pressure{Full10: 0.5},
		Load:           &Load{One: 0.2, Five: 0.18, Fifteen: 0.12, Runnable: 3, Tasks: 80},
		Switches:       987654,
		SwapReads:      &SwapReads{}, BootedAt: time.Unix(7, 0),
		NUMANodes: 2,
		Agent:     &ProcessUsage{CPU: 2 * time.Second, RSSMiB: 2560 * float64(os.Getpagesize()) / mib, Threads: 9},
		Links:     []Link{{Name: "eth0", Up: true, SpeedMb: 10000}},
		Absent: map[string]string{
			"cpu.quota": errNoController.Error(), "cpu.cpuset": errNoController.Error(), "memory.limit": errNoController.Error(),
		},
	}
	got.CPU.Speed = 0 // of the machine that runs this test
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

// TestMachineOfAHypervisor: where this kernel is a VM itself, the hypervisor knows the size of
// the machine, and this kernel the rest.
func TestMachineOfAHypervisor(t *testing.T) {
	o := Options{Machine: func() (CPU, Memory, error) { return CPU{Cores: 64}, Memory{TotalMiB: 1 << 20}, nil }}
	s, err := New(o).Status()
	if err != nil || s.CPU.Cores != 64 || s.Memory.TotalMiB != 1<<20 {
		t.Errorf("status %+v, %v", s, err)
	}
	if s.CPU.Speed == 0 || s.Agent == nil {
		t.Errorf("what the kernel knows is missing: %+v", s)
	}
}

// TestASecondThreadIsPartOfACore: 8 threads of 4 cores are no 8 cores.
func TestASecondThreadIsPartOfACore(t *testing.T) {
	m := newFixture()
	for cpu := range 8 {
		m[siblingsOf(cpu)] = fmt.Sprintf("%d,%d\n", cpu%4, cpu%4+4)
	}
	got, err := m.read(t, "machine.slice")
	if err != nil || got.CPU.Physical != 4 || got.CPU.Threads != 8 || got.CPU.Cores != 5 || got.CPU.MaxTime() != 8 {
		t.Errorf("%+v, %v; want 5 cores", got.CPU, err)
	}
	got, err = m.without(siblingsOf(3)).read(t, "machine.slice")
	if err != nil || got.CPU.Cores != 8 || got.Absent["cpu.physical"] == "" {
		t.Errorf("without topology: %+v, %v", got, err)
	}
}

func TestCapacityIsCutDownByTheVMCgroupAndItsAncestors(t *testing.T) {
	v2 := fixture{"sys/fs/cgroup/cgroup.controllers": "cpu memory\n", "sys/fs/cgroup/cpuset.cpus.effective": "0-7\n"}
	v1 := fixture{"sys/fs/cgroup/cpu/cpu.cfs_quota_us": "-1\n", "sys/fs/cgroup/cpu/cpu.cfs_period_us": "100000\n",
		"sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n", "sys/fs/cgroup/cpuset/cpuset.effective_cpus": "0-7\n"}
	tests := []struct {
		name, cgroup   string
		base, files    fixture
		cores, mem     float64
		quotaAt, setAt string
	}{
		{"v2 without limits", "machine.slice", v2, fixture{
			"sys/fs/cgroup/machine.slice/cpu.max": "max 100000\n", "sys/fs/cgroup/machine.slice/memory.max": "max\n"},
			8, 16384, "", "/"},
		{"v2 quota and limit", "machine.slice", v2, fixture{
			"sys/fs/cgroup/machine.slice/cpu.max": "150000 100000\n", "sys/fs/cgroup/machine.slice/memory.max": "1073741824\n"},
			1.5, 1024, "/machine.slice", "/"},
		{"v2 quota of an ancestor is tighter", "/a.slice/b.slice/machine", v2, fixture{
			"sys/fs/cgroup/a.slice/cpu.max": "100000 100000\n", "sys/fs/cgroup/a.slice/b.slice/cpu.max": "400000 100000\n"},
			1, 16384, "/a.slice", "/"},
		{"v2 cpuset is tighter than the quota", "machine.slice", v2, fixture{
			"sys/fs/cgroup/machine.slice/cpu.max": "600000 100000\n", "sys/fs/cgroup/machine.slice/cpuset.cpus.effective": "2-3,6\n"},
			3, 16384, "/machine.slice", "/machine.slice"},
		{"v2 cgroup does not exist yet", "machine.slice", v2, nil, 8, 16384, "", "/"},
		{"v1 without limits", "machine.slice", v1, nil, 8, 16384, "", "/"},
		{"v1 quota and limit", "/lab/host1", v1, fixture{
			"sys/fs/cgroup/cpu/lab/host1/cpu.cfs_quota_us": "50000\n", "sys/fs/cgroup/cpu/lab/host1/cpu.cfs_period_us": "100000\n",
			"sys/fs/cgroup/memory/lab/host1/memory.limit_in_bytes": "536870912\n"},
			0.5, 512, "/lab/host1", "/"},
		{"v1 mounted with cpuacct", "machine.slice", nil, fixture{
			"sys/fs/cgroup/cpu,cpuacct/machine.slice/cpu.cfs_quota_us": "200000\n", "sys/fs/cgroup/cpu,cpuacct/machine.slice/cpu.cfs_period_us": "100000\n"},
			2, 16384, "/machine.slice", ""},
		{"hybrid: cpu is v1", "machine.slice", v1, fixture{
			"sys/fs/cgroup/unified/cgroup.controllers": "", "sys/fs/cgroup/unified/machine.slice/cpu.max": "100000 100000\n",
			"sys/fs/cgroup/cpu/machine.slice/cpu.cfs_quota_us": "300000\n", "sys/fs/cgroup/cpu/machine.slice/cpu.cfs_period_us": "100000\n"},
			3, 16384, "/machine.slice", "/"},
		{"a quota above the machine", "machine.slice", v2, fixture{"sys/fs/cgroup/machine.slice/cpu.max": "6400000 100000\n"},
			8, 16384, "/machine.slice", "/"},
		{"a limit above the machine", "machine.slice", v2, fixture{"sys/fs/cgroup/machine.slice/memory.max": "109951162777600\n"},
			8, 16384, "", "/"},
		{"no way out of the root", "../../..", v2, fixture{"sys/fs/cpu.max": "1000 100000\n"}, 8, 16384, "", "/"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s, err := newFixture().with(tt.base).with(tt.files).read(t, tt.cgroup)
			if err != nil {
				t.Fatal(err)
			}
			if s.CPU.Cores != tt.cores || s.Memory.CapacityMiB != tt.mem || s.CPU.QuotaAt != tt.quotaAt || s.CPU.CPUSetAt != tt.setAt {
				t.Errorf("got %+v %+v, absent %v", s.CPU, s.Memory, s.Absent)
			}
		})
	}
}

func TestALimitThatCannotBeReadIsNamed(t *testing.T) {
	s, err := newFixture().with(fixture{
		"sys/fs/cgroup/cgroup.controllers": "", "sys/fs/cgroup/machine.slice/cpu.max": "fast\n",
		"sys/fs/cgroup/machine.slice/memory.max": "lots\n", "sys/fs/cgroup/machine.slice/cpuset.cpus.effective": "all\n",
	}).read(t, "machine.slice")
	if err != nil {
		t.Fatal(err)
	}
	for _, part := range []string{"cpu.quota", "memory.limit"} {
		if !strings.Contains(s.Absent[part], "/machine.slice") {
			t.Errorf("absent %v", s.Absent)
		}
	}
	if s.Absent["cpu.cpuset"] == "" {
		t.Errorf("absent %v", s.Absent)
	}
}

func TestWhatCannotBeReadIsAbsentWithItsReason(t *testing.T) {
	for file, part := range map[string]string{
		"proc/pressure/cpu": "cpu_pressure", "proc/pressure/memory": "memory_pressure", "proc/pressure/io": "io_pressure",
		"proc/loadavg": "load", "proc/stat": "context_switches", "sys/devices/system/node/online": "numa_nodes", "proc/self/stat": "agent",
		"sys/class/net/eth0/device/x": "",
	} {
		s, err := newFixture().without(file).read(t, "")
		if err != nil || (part != "" && s.Absent[part] == "") {
			t.Errorf("without %s: %v, absent %v", file, err, s.Absent)
		}
		s, err = newFixture().with(fixture{file: "garbage"}).read(t, "")
		if err != nil || (part != "" && s.Absent[part] == "") {
			t.Errorf("garbage in %s: %v, absent %v", file, err, s.Absent)
		}
	}
	s, err := newFixture().without("sys/class/net/eth0/device/x").read(t, "")
	if err != nil || len(s.Links) > 1 {
		t.Errorf("%v %v", s.Links, err)
	}
	s, err = newFixture().with(fixture{"sys/class/net/eth0/speed": "-1\n"}).read(t, "")
	if err != nil || len(s.Links) != 1 || s.Links[0].SpeedMb != 0 || s.Links[0].Why == "" {
		t.Errorf("a link without a speed: %+v %v", s.Links, err)
	}
}

func TestMissingCapacityIsAnError(t *testing.T) {
	for _, file := range []string{"sys/devices/system/cpu/online", "proc/meminfo"} {
		for name, m := range map[string]fixture{
			"without": newFixture().without(file), "empty": newFixture().with(fixture{file: "\n"}), "garbage": newFixture().with(fixture{file: "x"}),
			"huge": newFixture().with(fixture{file: strings.Repeat("x", maxFile+1)}),
		} {
			s, err := m.read(t, "")
			if err == nil {
				t.Errorf("%s %s: %+v", name, file, s.CPU)
			}
			if s.Load == nil {
				t.Errorf("%s %s: the rest is not filled", name, file)
			}
		}
	}
}

func TestThisMachineCanBeRead(t *testing.T) {
	s, err := New(Options{DataDir: t.TempDir()}).Status()
	if err != nil || s.CPU.Cores <= 0 || s.Memory.CapacityMiB <= 0 || s.Agent == nil || s.Disk == nil {
		t.Errorf("%+v, %v", s, err)
	}
}

// TestHugePagesAreRead: pages that are promised to a process are not free.
func TestHugePagesAreRead(t *testing.T) {
	const dir = "sys/kernel/mm/hugepages/"
	s, err := newFixture().with(fixture{
		dir + "hugepages-2048kB/nr_hugepages": "1024\n", dir + "hugepages-2048kB/free_hugepages": "512\n", dir + "hugepages-2048kB/resv_hugepages": "256\n",
		dir + "hugepages-1048576kB/nr_hugepages": "0\n", dir + "hugepages-1048576kB/free_hugepages": "0\n", dir + "hugepages-1048576kB/resv_hugepages": "0\n",
	}).read(t, "")
	if want := []HugePages{{SizeKiB: 2048, TotalMiB: 2048, FreeMiB: 512}}; err != nil || !cmp.Equal(s.Memory.HugePages, want) {
		t.Errorf("%+v, %v; want %+v", s.Memory.HugePages, err, want)
	}
}

func TestIsolatedCPUsAreNotCapacity(t *testing.T) {
	for list, want := range map[string]int{"\n": 4, "1-3\n": 1, "0-3\n": 4} {
		files := fixture{"sys/devices/system/cpu/online": "0-3\n", "sys/devices/system/cpu/isolated": list}
		s, err := newFixture().with(files).read(t, "")
		if err != nil || s.CPU.Threads != want || s.CPU.Cores > float64(want) || len(s.IsolatedCPUs) != 4-want {
			t.Errorf("isolcpus=%q: %+v, isolated %v, %v", list, s.CPU, s.IsolatedCPUs, err)
		}
	}
}
