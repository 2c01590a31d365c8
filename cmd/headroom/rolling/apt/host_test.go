package apt

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestRebootFollowsTheSystemAndTheKernels(t *testing.T) {
	const (
		older = "boot/vmlinuz-6.1.0-40-amd64"
		newer = "boot/vmlinuz-6.8.12-10-pve"
		pin   = "etc/kernel/proxmox-boot-pin"
	)

	for name, c := range map[string]struct {
		files map[string]string
		want  string
	}{
		"nothing new":      {map[string]string{older: "", "boot/vmlinuz-6.9.0-1-pve.dpkg-new": ""}, ""},
		"the system asks":  {map[string]string{"run/reboot-required": ""}, "the system asks"},
		"newer kernel":     {map[string]string{newer: ""}, "would boot 6.8.12-10-pve"},
		"pinned to this":   {map[string]string{newer: "", pin: "6.8.12-9-pve\n"}, ""},
		"pinned elsewhere": {map[string]string{older: "", pin: "6.1.0-40-amd64\n"}, "would boot 6.1.0-40-amd64"},
		"pinned once": {
			map[string]string{newer: "", pin: "6.8.12-9-pve\n", "etc/kernel/next-boot-pin": "6.8.12-10-pve\n"},
			"would boot 6.8.12-10-pve",
		},
		"replaced in place": {map[string]string{"proc/stat": "btime 1000\n"}, "has been replaced"},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			for file, content := range c.files {
				m.writeFile(file, content)
			}

			if got := m.inspect().RebootReason; !strings.Contains(got, c.want) || c.want == "" && got != "" {
				t.Errorf("the reason is %q, want %q", got, c.want)
			}
		})
	}
}

func TestOnlyWhatIsNotSetIsPrepared(t *testing.T) {
	const services = `"service_status":{"vm:100":{"node":"pve2"}},`

	for status, want := range map[string]string{
		"":                                  "[]",
		`{"node_status":{"pve1":"online"}}`: "[]",
		`{` + services + `"node_status":{"pve1":"online","pve2":"maintenance"}}`: "[{maintenance-mode [pve1]}]",
		`{` + services + `"node_status":{"pve1":"maintenance"}}`:                 "[]",
		`{` + services + `"node_request":{"pve1":{"maintenance":1}}}`:            "[]",
	} {
		m := newMachine(t)
		m.writeFile("etc/pve/ha/manager_status", status)
		if got := fmt.Sprint(m.inspect().Preparations); got != want {
			t.Errorf("with %s: %s, want %s", status, got, want)
		}
	}

	m := newMachine(t)
	m.writeFile("var/lib/ceph/osd/ceph-1/whoami", "1\n")
	m.writeFile("var/lib/ceph/osd/ceph-2/whoami", "2\n")
	m.writeFile("var/lib/ceph/osd/ceph-9/whoami", "9\n") // destroyed
	m.writeFile("var/lib/ceph/8708952c/osd.3/whoami", "3\n")
	m.mock("ceph", `echo '{"osds":[{"osd":0},{"osd":1,"state":["up"]},{"osd":2,"state":["noout"]},{"osd":3}]}'`)
	if got := fmt.Sprint(m.inspect().Preparations); got != "[{noout [osd.1 osd.3]}]" {
		t.Errorf("the preparations are %s", got)
	}
}

func TestUnknownStateIsAnError(t *testing.T) {
	for want, damage := range map[string]func(*machine){
		"manager_status": func(m *machine) { m.writeFile("etc/pve/ha/manager_status", "{") },
		"admin keyring":  func(m *machine) { m.mock("ceph", "exit 13") },
		"osd dump":       func(m *machine) { m.mock("ceph", "echo {}") },
		"no name":        func(m *machine) { m.mock("dpkg", "echo --force-all install") },
	} {
		m := newMachine(t)
		m.writeFile("var/lib/ceph/osd/ceph-1/whoami", "1\n")
		m.mock("ceph", `echo '{"osds":[]}'`)
		damage(m)

		if _, err := Host(m.run).Inspect(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the error is %v, want %q", err, want)
		}
	}
}

func TestMajorUpgradesAreRefused(t *testing.T) {
	for line, isRefused := range map[string]bool{
		"Inst base-files [12.4+deb12u5] (12.4+deb12u11 Debian:12.11/stable [amd64])":  false,
		"Inst base-files [12.4+deb12u5] (13.8+deb13u1 Debian:13.1/stable [amd64]) []": true,
		"Inst base-files [13ubuntu10] (13ubuntu10.3 Ubuntu:24.04/noble [amd64])":      false,
		"Inst base-files [13ubuntu10.3] (13.6ubuntu2 Ubuntu:25.04/plucky [amd64])":    true,
		"Inst libc6:i386 [2.36-9] (2.41-12 Debian:13.1/stable [i386])":                true,
		"Inst pve-manager [8.3.5] (8.4.1 Proxmox:stable [all])":                       false,
		"Inst pve-manager [8.4.1] (9.0.3 Proxmox:stable [all])":                       true,
		"Inst ceph-osd [18.2.7-pve1] (19.2.1-pve3 Proxmox:stable [amd64])":            true,
		"Inst ceph-osd (19.2.1-pve3 Proxmox:stable [amd64])":                          false,
		"Remv proxmox-ve [8.4.0]": true,
		"Remv libold1 [1.0]":      false,
	} {
		simulation, err := readSimulation(
			"1 upgraded, 0 newly installed, 0 to remove and 0 not upgraded.\n" + line + "\n",
		)
		if (err != nil) != isRefused || err == nil && simulation.Upgrades != 1 {
			t.Errorf("%s: %+v, %v", line, simulation, err)
		}
	}

	if _, err := readSimulation("1 aktualisiert, 0 neu installiert\n"); err == nil {
		t.Error("an unknown output has passed")
	}
}

func FuzzSimulation(f *testing.F) {
	f.Add("0 newly installed, \nInst libc6:i386 [2.36-9] (2.41-12 Debian)")
	f.Fuzz(func(_ *testing.T, out string) {
		_, _ = readSimulation(out)
		_, _ = needsMaintenanceMode(out, "pve1")
	})
}

func TestConditionNamesTheMachineAndWhatIsUnfinished(t *testing.T) {
	m := newMachine(t)
	m.mock("dpkg-query", `printf '%s\n' 'installed vim' 'half-configured qemu' 'config-files old' 'unpacked tzdata'`)
	m.writeFile("proc/7/stat", "")
	m.mustRun(`ln -s "/usr/bin/ceph-osd (deleted)" /proc/7/exe`)

	c := m.inspect().Condition
	if got := fmt.Sprintln(
		c.BootID,
		c.RebootReason,
		c.Unfinished,
		c.RunsOldCeph,
	); got != "first  [qemu tzdata] true\n" {
		t.Errorf("the condition is %s", got)
	}
}

func TestUnfinishedPackageIsAnUpgradeAndQEMUIsEssential(t *testing.T) {
	const summary = "0 upgraded, 0 newly installed, 0 to remove\n"

	if s, err := readSimulation(summary + "Conf qemu-server (9.0.1 Proxmox)\n"); s.Upgrades != 1 || err != nil {
		t.Errorf("%+v, %v", s, err)
	}

	if _, err := readSimulation(summary + "Remv qemu-system-x86 [1:7.2]\n"); !errors.Is(err, ErrRefused) {
		t.Errorf("QEMU would be removed: %v", err)
	}
}

func TestUntestedPlatformIsNotedOnce(t *testing.T) {
	const output = `3 upgraded, 0 newly installed, 0 to remove
Inst qemu-system-x86 [1:10.0.2+ds-2] (1:99.2.0+ds-1 Debian:13/stable [amd64])
Inst libvirt-daemon [9.0.0-4] (11.3.0-3 Debian:13/stable [amd64])
Inst vim [2:9.0] (2:99.1 Debian:13/stable [amd64])
Conf qemu-system-x86 (1:99.2.0+ds-1 Debian:13/stable [amd64])
`

	s, err := readSimulation(output)
	if err != nil || len(s.Notes) != 1 || !strings.HasPrefix(s.Notes[0], "QEMU 99.2 is newer than") {
		t.Errorf("%+v, %v", s, err)
	}
}

func TestRebuiltInitramfsCausesOneReboot(t *testing.T) {
	m := newMachine(t)
	m.mustRun("rm /boot/vmlinuz-6.8.12-9-pve")
	m.writeFile("boot/initrd.img-6.8.12-9-pve", "")
	m.writeFile("proc/stat", "btime 1000\n")

	before := m.inspect().Condition
	if err := Host(m.run).NoteReboot(t.Context(), before); err != nil {
		t.Fatal(err)
	}

	if pending := m.inspect().RebootReason; !strings.Contains(pending, "microcode") {
		t.Errorf("before the reboot, the reason is %q", pending)
	}

	m.writeFile("proc/sys/kernel/random/boot_id", "second\n") // and the clock is still wrong

	if after := m.inspect().Condition; after.RebootReason != "" || after.FutileReason != before.RebootReason {
		t.Errorf("after the reboot: %+v", after)
	}
}
