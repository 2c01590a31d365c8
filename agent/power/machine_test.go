package power

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// newMachine returns a machine in a folder, with some files.
func newMachine(t *testing.T, files map[string]string) *Machine {
	m := &Machine{Root: t.TempDir()}
	for _, all := range []map[string]string{{alarmFile: "", "proc/1/comm": "systemd\n", "run/headroom/x": "", "run/headroom-sleep/x": ""}, files} {
		for path, text := range all {
			if err := errors.Join(os.MkdirAll(filepath.Dir(m.findPath(path)), 0o755), os.WriteFile(m.findPath(path), []byte(text), 0o644)); err != nil {
				t.Fatal(err)
			}
		}
	}
	return m
}

func TestGuestsAndStorageKeepAHostOn(t *testing.T) {
	for _, c := range []struct{ name, cmdline, want string }{
		{"qemu-system-x86", "qemu-system-x86_64\x00-m\x00", "VM"},
		{"kvm", "/usr/bin/kvm\x00-id\x00100\x00", "VM"},
		{"kvm", "", ""},
		{"qemu:web1", "/usr/bin/qemu-system-x86_64\x00-name\x00guest=web1,process=qemu:web1\x00", "VM"},
		{"qemu-nbd", "", "storage"},
		{"qemu-system-i38", "qemu-system-i386\x00-xen-domid\x000\x00", ""},
		{"qemu-ga", "qemu-ga\x00", ""},
		{"lxc-start", "", "container"},
		{"containerd-shim", "", "container"},
		{"containerd", "", ""},
		{"nfsd", "", "NFS"},
		{"nfsdcld", "", ""},
		{"ceph-osd", "", "Ceph"},
		{"ceph-crash", "", ""},
		{"drbd_w_r0", "", "DRBD"},
	} {
		m := newMachine(t, map[string]string{"proc/77/comm": c.name + "\n", "proc/77/cmdline": c.cmdline})
		if why := m.WhyStaysOn(nil); (why == "") != (c.want == "") || !strings.Contains(why, c.want) {
			t.Errorf("%s, %q: %q, want %q", c.name, c.cmdline, why, c.want)
		}
		if why := m.WhyStaysOn([]int{77}); why != "" {
			t.Errorf("%s counts although it is a known VM: %s", c.name, why)
		}
	}
}

func TestContainerIsFoundByItsCgroup(t *testing.T) {
	if why := newMachine(t, map[string]string{"sys/fs/cgroup/lxc.payload.c1/cgroup.procs": ""}).WhyStaysOn(nil); !strings.Contains(why, "c1") {
		t.Errorf("it says %q", why)
	}
}

// TestInhibitorKeepsAHostOn: the agent must know that before it moves the VMs away.
func TestInhibitorKeepsAHostOn(t *testing.T) {
	for script, isKeptOn := range map[string]bool{`echo 's "shutdown:sleep"'`: true, `echo 's "idle"'`: false, "exit 1": false} {
		m := newMachine(t, map[string]string{"usr/bin/busctl": "#!/bin/sh\n" + script + "\n", requestFile: "3600"})
		if err := os.Chmod(m.findPath("usr/bin/busctl"), 0o755); err != nil {
			t.Fatal(err)
		}
		why, isDown := m.WhyStaysOn(nil), false
		err := m.PowerOff(func() error { return nil }, func() error { isDown = true; return nil })
		if strings.Contains(why, "systemd-inhibit") != isKeptOn || isDown == isKeptOn {
			t.Errorf("%s: it says %q, and is down: %v, %v", script, why, isDown, err)
		}
	}
}

func TestPowerOffChecksAllItself(t *testing.T) {
	allow, forbid := func() error { return nil }, func() error { return errors.New("forbidden") }
	for name, c := range map[string]struct {
		files              map[string]string
		prepare            func(m *Machine) error
		maySleep, shutDown func() error
		want, alarm        string
	}{
		"asked":        {files: map[string]string{requestFile: "3600"}, alarm: "+3600"},
		"for ever":     {files: map[string]string{requestFile: "999999999"}, alarm: "+604800"},
		"not asked":    {want: "has not asked"},
		"no number":    {files: map[string]string{requestFile: "-1"}, want: "no number"},
		"not allowed":  {files: map[string]string{requestFile: "3600"}, maySleep: forbid, want: "forbidden"},
		"inhibited":    {files: map[string]string{requestFile: "3600"}, shutDown: forbid, want: "forbidden", alarm: "0"},
		"with a guest": {files: map[string]string{requestFile: "3600", "proc/9/comm": "qemu-kvm", "proc/9/cmdline": "qemu-kvm\x00"}, want: "VM", alarm: "0"},
		"no alarm clock": {files: map[string]string{requestFile: "3600"}, want: "alarm",
			prepare: func(m *Machine) error { return os.Remove(m.findPath(alarmFile)) }},
		"old": {files: map[string]string{requestFile: "3600"}, want: "too old",
			prepare: func(m *Machine) error {
				return os.Chtimes(m.findPath(requestFile), time.Time{}, time.Now().Add(-time.Hour))
			}},
		"link": {prepare: func(m *Machine) error { return os.Symlink(m.findPath("proc/1/comm"), m.findPath(requestFile)) }, want: "read the request"},
		"pipe": {prepare: func(m *Machine) error { return syscall.Mkfifo(m.findPath(requestFile), 0o600) }, want: "not a regular file"},
	} {
		t.Run(name, func(t *testing.T) {
			m, isDown := newMachine(t, c.files), false
			if c.prepare != nil {
				if err := c.prepare(m); err != nil {
					t.Fatal(err)
				}
			}
			if c.maySleep == nil {
				c.maySleep = allow
			}
			if c.shutDown == nil {
				c.shutDown = func() error { isDown = true; return nil }
			}
			err := m.PowerOff(c.maySleep, c.shutDown)
			answer, _ := os.ReadFile(m.findPath(answerFile))
			alarm, _ := os.ReadFile(m.findPath(alarmFile))
			if (err == nil) != (c.want == "") || isDown != (c.want == "") || !strings.Contains(string(answer), c.want) || string(alarm) != c.alarm {
				t.Errorf("down %v, error %v, answer %q, alarm %q", isDown, err, answer, alarm)
			}
			if _, err := os.Lstat(m.findPath(requestFile)); err == nil {
				t.Error("the request is left, so systemd would follow it again")
			}
		})
	}
}

func TestAgentHearsARefusal(t *testing.T) {
	m := newMachine(t, map[string]string{answerFile: ""})
	if err := os.Chtimes(m.findPath(answerFile), time.Time{}, time.Now().Add(-time.Hour)); err != nil {
		t.Fatal(err)
	}
	var systemd sync.WaitGroup
	systemd.Go(func() {
		for _, err := os.Stat(m.findPath(requestFile)); err != nil; _, err = os.Stat(m.findPath(requestFile)) {
			time.Sleep(time.Millisecond)
		}
		_ = m.PowerOff(func() error { return errors.New("forbidden") }, nil) // the agent gets that error
	})
	if err := m.SwitchOff(t.Context(), time.Hour); err == nil || err.Error() != "forbidden" {
		t.Errorf("the agent hears %v", err)
	}
	systemd.Wait()
}

func TestPortsBelowABridgeOnABond(t *testing.T) {
	const net = "sys/class/net/"
	m := newMachine(t, map[string]string{
		net + "vmbr0/lower_bond0": "", net + "vmbr0/lower_tap1": "", net + "tap1/address": "fe:00:00:00:00:09\n",
		net + "bond0/lower_eno1": "", net + "eno1/device": "", net + "eno1/address": "02:00:00:00:00:01\n",
		net + "eno1/bonding_slave/perm_hwaddr": "02:00:00:00:00:02\n",
	})
	if got := m.listPortsBelow("vmbr0", maxStacked); !slices.Equal(got, []string{"02:00:00:00:00:01", "02:00:00:00:00:02"}) {
		t.Errorf("the ports are %q", got)
	}
	if got := findBroadcast(netip.MustParsePrefix("10.1.5.7/22"), "vmbr0").String(); got != "10.1.7.255" {
		t.Errorf("the packet goes to %s", got)
	}
}

func TestWakeCommandGetsOnlyAPlainName(t *testing.T) {
	dir := t.TempDir()
	command := []string{"/bin/mkdir", dir + "/{host}-bmc"}
	for _, name := range []string{"-rf", "../x", "a b", "a/b", "", "hv3"} {
		if err := new(Machine).Wake(t.Context(), command, name, nil); (err == nil) != (name == "hv3") {
			t.Errorf("%q: %v", name, err)
		}
	}
	if made, _ := os.ReadDir(dir); len(made) != 1 || made[0].Name() != "hv3-bmc" {
		t.Errorf("the command has made %v", made)
	}
	if err := new(Machine).Wake(t.Context(), command, "hv3", nil); err == nil || !strings.Contains(err.Error(), "hv3-bmc") {
		t.Errorf("a failure does not quote the program: %v", err)
	}
}
