package vms

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestVMCgroupIsTheVMsOwn(t *testing.T) {
	const scope = `machine.slice/machine-qemu\x2d2\x2dweb.scope`
	for name, c := range map[string]struct{ text, dir, want string }{
		"v2":            {"0::/" + scope + "/libvirt/emulator\n", scope + "/libvirt/emulator", scope},
		"v2 beside v1":  {"4:cpu,cpuacct:/\n0::/" + scope + "\n", "unified/" + scope, "unified/" + scope},
		"v1 of systemd": {"1:name=systemd:/" + scope + "\n", "systemd/" + scope, "systemd/" + scope},
		"v1 without systemd": {"3:cpu,cpuacct:/machine/qemu-1-web.libvirt-qemu/vcpu0\n",
			"cpu,cpuacct/machine/qemu-1-web.libvirt-qemu", "cpu,cpuacct/machine/qemu-1-web.libvirt-qemu"},
		"libvirtd's own":         {"0::/system.slice/libvirtd.service\n", "system.slice/libvirtd.service", ""},
		"not mounted here":       {"0::/" + scope + "\n", "other", ""},
		"lines not understood":   {"\n::\n0\n", "other", ""},
		"no such process at all": {"", "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			if c.text != "" {
				if err := os.MkdirAll(filepath.Join(root, "proc/42"), 0o755); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(filepath.Join(root, "proc/42/cgroup"), []byte(c.text), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			if err := os.MkdirAll(filepath.Join(root, "cg", c.dir), 0o755); err != nil {
				t.Fatal(err)
			}
			var want []string
			if c.want != "" {
				want = []string{filepath.Join(root, "cg", c.want)}
			}
			if got := findVMCgroups(filepath.Join(root, "proc"), filepath.Join(root, "cg"), 42, "100.scope"); !slices.Equal(got, want) {
				t.Errorf("%q, want %q", got, want)
			}
		})
	}
}

func TestCPULimitIsReadFromTheVMsCgroups(t *testing.T) {
	for name, c := range map[string]struct {
		files map[string]string
		want  float64
	}{
		"none":                 {map[string]string{"cpu.max": "max 100000", "libvirt/vcpu0/cpu.max": "max 100000"}, 0},
		"not readable":         {nil, 0},
		"set by systemd":       {map[string]string{"cpu.max": "150000 100000", "libvirt/cpu.max": "max 100000"}, 1.5},
		"global_quota":         {map[string]string{"cpu.max": "max 100000", "libvirt/cpu.max": "200000 100000", "libvirt/vcpu0/cpu.max": "max 100000"}, 2},
		"vcpu_quota":           {map[string]string{"libvirt/vcpu0/cpu.max": "25000 100000", "libvirt/vcpu1/cpu.max": "25000 100000"}, 0.5},
		"of one CPU alone":     {map[string]string{"libvirt/vcpu0/cpu.max": "25000 100000", "libvirt/vcpu1/cpu.max": "max 100000"}, 0},
		"emulated VM":          {map[string]string{"libvirt/emulator/cpu.max": "50000 100000"}, 0.5},
		"emulator_quota alone": {map[string]string{"libvirt/emulator/cpu.max": "50000 100000", "libvirt/vcpu0/cpu.max": "max 100000"}, 0},
		"cgroup version 1":     {map[string]string{"vcpu0/cpu.cfs_quota_us": "50000", "vcpu0/cpu.cfs_period_us": "100000"}, 0.5},
	} {
		dir := t.TempDir()
		for file, text := range c.files {
			path := filepath.Join(dir, file)
			if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(text+"\n"), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got := readCPULimit([]string{dir}); got != c.want {
			t.Errorf("%s: limit %v, want %v", name, got, c.want)
		}
	}
}

func TestCPUWeightHasOneScaleInBothVersionsOfCgroups(t *testing.T) {
	for _, c := range []struct {
		file, text string
		want       float64
	}{{"cpu.weight", "10\n", 10}, {"cpu.shares", "2048\n", 200}, {"cpu.weight", "-1\n", 0}, {"cpu.max", "max 100000\n", 0}} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, c.file), []byte(c.text), 0o644); err != nil {
			t.Fatal(err)
		}

		if got := readCPUWeight([]string{dir}); got != c.want {
			t.Errorf("%s with %q: weight %g, want %g", c.file, c.text, got, c.want)
		}
	}
}
