package hypervisor

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"headroom/agent/driver/drivertest"
	"headroom/agent/platform"
	"headroom/agent/safety"
	"headroom/internal/guestspec"
	"headroom/tests/testutil/require"
)

func formatArguments(arguments ...string) vmParts {
	return vmParts{top: "<qemu:commandline><qemu:arg value='" + strings.Join(arguments, "'/><qemu:arg value='") + "'/></qemu:commandline>"}
}

// acceptFindings returns the lease of a destination whose operator has accepted all that a probe of the VM shows.
func acceptFindings(t *testing.T, definition string) *Arrival {
	t.Helper()
	dom, err := judgeDomain(definition)
	if err != nil {
		t.Fatal(err)
	}

	var accepted []guestspec.Claim
	for _, claim := range dom.Hardware.Claims {
		if claim.Kind == safety.KindFinding {
			accepted = append(accepted, claim)
		}
		_ = checkPermitted(claim, nil, func(finding guestspec.Claim) error {
			accepted = append(accepted, finding)
			return nil
		})
	}
	if len(accepted) != 1 {
		t.Fatalf("findings %+v, want one", accepted)
	}

	return &Arrival{ID: dom.ID, Name: dom.Name, CheckFinding: func(finding guestspec.Claim) error {
		if slices.Contains(accepted, finding) {
			return nil
		}
		return errors.New(finding.Detail)
	}}
}

func TestAcceptanceCoversOnlyTheUnchangedFinding(t *testing.T) {
	for name, parts := range map[string]vmParts{
		"argument":    formatArguments("-drive", "file=/srv/VALUE"),
		"its file":    formatArguments("-fw_cfg", "name=opt/a,file=/etc/VALUE"),
		"environment": {top: "<qemu:commandline><qemu:env name='A' value='VALUE'/></qemu:commandline>"},
		"capability":  {top: "<qemu:capabilities><qemu:del capability='VALUE'/></qemu:capabilities>"},
		"label":       {top: "<seclabel type='static' model='dac'><label>VALUE</label></seclabel>"},
		"unknown":     {top: "<features><teleport><to>VALUE</to></teleport></features>"},
		"kernel":      {os: "<kernel>/boot/VALUE</kernel>"},
		"client":      {devices: "<serial type='tcp'><source mode='connect' host='VALUE' service='7001'/></serial>"},
		"serial line": {devices: "<serial type='dev'><source path='/dev/VALUE'/></serial>"},
		"tap":         {devices: "<interface type='ethernet'><target dev='VALUE' managed='no'/></interface>"},
		"GPU":         {devices: "<hostdev mode='subsystem' type='mdev'><source><address uuid='VALUE'/></source></hostdev>"},
	} {
		t.Run(name, func(t *testing.T) {
			lease := acceptFindings(t, parts.String())

			if err := lease.CheckStored(strings.ReplaceAll(parts.String(), "><", ">\n  <")); err != nil {
				t.Errorf("the accepted definition is refused: %v", err)
			}
			if lease.CheckStored(strings.Replace(parts.String(), "VALUE", "other", 1)) == nil {
				t.Error("a changed definition passes")
			}
		})
	}
}

func TestLiveBlockersKeepOnlyARunningVM(t *testing.T) {
	for parts, want := range map[vmParts]string{
		{top: "<cpu><feature policy='require' name='invtsc'/></cpu>"}:                                           "invtsc",
		{top: "<cpu mode='host-passthrough' migratable='off'/>"}:                                                "invtsc",
		{devices: "<channel type='qemu-vdagent'/>"}:                                                             "qemu-vdagent",
		{devices: "<controller type='nvme'/>"}:                                                                  "NVMe",
		{devices: "<disk type='file'><source file='/srv/shared/a.raw'/><target dev='vda'/><transient/></disk>"}: "transient disk",
		{devices: "<video><model type='virtio'><acceleration accel3d='yes'/></model></video>"}:                  "3D graphics",
	} {
		running, err := judgeDomain(parts.String())
		if err != nil || !strings.Contains(running.ExplainUnmovable(), want) || !drivertest.OnlyFailsOver(running.Blockers) {
			t.Errorf("%s: blocker %q, can fail over: %t, error %v", want, running.ExplainUnmovable(), drivertest.OnlyFailsOver(running.Blockers), err)
		}
		if checkTunnel(&running, testShared, parts.String()) == nil {
			t.Errorf("%s passes the tunnel", want)
		}

		shutOff := platform.Domain{State: platform.ShutOff}
		all, err := inspectDefinitions(parts.String(), parts.String(), true)
		all.applyTo(&shutOff)
		if err != nil || !shutOff.IsMigratable() {
			t.Errorf("%s keeps a shut-off VM: %s, error %v", want, shutOff.ExplainUnmovable(), err)
		}
	}
}

func TestOnlyANewSocketMayBeInLibvirtsDirectory(t *testing.T) {
	require.Root(t)
	for path, want := range map[string]bool{
		"/var/lib/libvirt/qemu/web.agent":                                 true,
		"/var/lib/libvirt/qemu/channel/target/web.org.qemu.guest_agent.0": true,
		"/var/lib/libvirt/qemu/domain-1-db/monitor.sock":                  false,
		"/var/lib/libvirt/qemu/domain-2-db":                               false,
		"/var/lib/libvirt/qemu/varstore":                                  false,
		"/run/libvirt/qemu/channel/2-db":                                  false,
		"/run/libvirt/qemu/db.pid":                                        false,
	} {
		if err := checkPermitted(guestspec.Claim{Kind: "output", Value: path}, nil, nil); (err == nil) != want {
			t.Errorf("%s: %v", path, err)
		}
		if checkPermitted(guestspec.Claim{Kind: "input", Value: path}, nil, nil) == nil {
			t.Errorf("a VM may connect to %s", path)
		}
	}
}

func TestDistributionsWrapperIsAnEmulator(t *testing.T) {
	require.Root(t)
	for name, want := range map[string]bool{"kvm-spice": true, "kvm": true, "kvm-ok": false} {
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, nil, 0o755); err != nil {
			t.Fatal(err)
		}

		if isEmulator(path) != want {
			t.Errorf("%s: want %t", name, want)
		}
	}
}

func TestAcceptanceCoversOnlyItsElement(t *testing.T) {
	const client = "type='tcp'><source mode='connect' host='192.0.2.1' service='7001'/>"
	const line = "type='dev'><source path='/dev/ttyS0'/>"

	for name, c := range map[string]struct{ accepted, other vmParts }{
		"fw_cfg file as a pipe": {
			vmParts{top: "<sysinfo type='fwcfg'><entry name='opt/a' file='/etc/a'/></sysinfo>"},
			vmParts{devices: "<serial type='pipe'><source path='/etc/a'/></serial>"},
		},
		"serial client as a USB redirection": {
			vmParts{devices: "<serial " + client + "</serial>"},
			vmParts{devices: "<redirdev bus='usb' " + client + "</redirdev>"},
		},
		"serial line as a parallel port": {
			vmParts{devices: "<serial " + line + "</serial>"},
			vmParts{devices: "<parallel " + line + "</parallel>"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			lease := acceptFindings(t, c.accepted.String())
			both := vmParts{top: c.accepted.top, devices: c.accepted.devices + c.other.devices}

			if err := lease.CheckStored(c.accepted.String()); err != nil {
				t.Errorf("the accepted element is refused: %v", err)
			}
			if lease.CheckStored(c.other.String()) == nil {
				t.Error("another element passes instead of it")
			}
			if lease.CheckStored(both.String()) == nil {
				t.Error("another element passes beside it")
			}
		})
	}
}

// libvirt repeats the first serial port as a console.
func TestRepeatedPortIsOneFinding(t *testing.T) {
	for _, port := range []string{
		"type='tcp'><source mode='connect' host='192.0.2.1' service='7001'/>",
		"type='file'><source path='/var/log/web.txt'/>",
		"type='dev'><source path='/dev/ttyS0'/>",
	} {
		definition := vmParts{devices: "<serial " + port + "</serial><console " + port + "</console>"}.String()

		if err := acceptFindings(t, definition).CheckStored(definition); err != nil {
			t.Errorf("%s: %v", port, err)
		}
	}
}
