package hypervisor

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"headroom/agent/platform"
	"headroom/agent/safety"
)

// judgeDomain returns a VM as its source sees it, before it looks at its host.
func judgeDomain(text string) (platform.Domain, error) { return judgeBoth(text, text) }

func judgeBoth(live, saved string) (platform.Domain, error) {
	d, err := parseDomain(live)
	if err != nil {
		return d, err
	}
	all, err := inspectDefinitions(live, saved, true)
	all.applyTo(&d)
	all.compareSaved(&d)
	return d, err
}

// checkOffer returns what a destination that has everything says of the VM's claims.
func checkOffer(d *platform.Domain, sharedPaths []string) (err error) {
	for _, c := range d.Hardware.Claims {
		err = errors.Join(err, checkPermitted(c, sharedPaths, nil))
		if c.Kind == safety.KindFinding {
			err = errors.Join(err, requireAccepted(c, nil))
		}
	}
	return err
}

func checkTunnel(d *platform.Domain, sharedPaths []string, text string) error {
	a := Arrival{ID: d.ID, Name: d.Name, MemoryMiB: d.MaxMemoryMiB, VCPUs: d.VCPUs, Networks: d.Networks, Disks: d.Disks,
		SharedPaths: sharedPaths, Claims: d.Hardware.Claims}
	return a.CheckDescription(text)
}

// vmParts are what a definition has besides the least.
type vmParts struct{ top, os, devices string }

func (p vmParts) String() string {
	return `<domain type='kvm' xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'><name>web</name>` +
		`<uuid>00000000-0000-4000-8000-000000000001</uuid><memory>1048576</memory><vcpu>1</vcpu>` + p.top +
		`<os><type>hvm</type>` + p.os + `</os><devices>` + p.devices + `</devices></domain>`
}

func formatRBDDisk(within string) vmParts {
	return vmParts{devices: "<disk type='network'><source protocol='rbd' name='vms/web'>" + within + "</source><target dev='vda'/></disk>"}
}

var testShared = []string{"/srv/shared"}

// TestMovableDefinitions pass the source, the offer and the tunnel, with these claims.
func TestMovableDefinitions(t *testing.T) {
	const invtsc = "<cpu mode='host-passthrough'><feature policy='require' name='invtsc'/></cpu>"
	const reenlightenment = "<features><hyperv><reenlightenment state='on'/></hyperv></features>"
	for parts, want := range map[vmParts]string{
		{}: "",

		{top: reenlightenment}: "reenlightenment ",
		{top: reenlightenment + "<clock><timer name='tsc' frequency='2000000000'/></clock>"}: "",
		{top: "<features><hyperv><reenlightenment state='off'/></hyperv></features>"}:        "",

		{os: "<nvram>/srv/shared/web_VARS.fd</nvram>"}:                                                  "output /srv/shared/web_VARS.fd",
		{os: "<nvram>/var/lib/libvirt/qemu/nvram/old_VARS.fd</nvram>"}:                                  "variables /var/lib/libvirt/qemu/nvram/old_VARS.fd",
		{os: "<varstore template='/usr/share/v.json' path='/var/lib/libvirt/qemu/varstore/web.json'/>"}: "firmware /usr/share/v.json",

		{top: "<sysinfo type='smbios'><chassis><entry name='serial'>s=http://seed/</entry></chassis></sysinfo>"}: "",
		{top: "<sysinfo type='smbios'><oemStrings><entry>a/b</entry></oemStrings></sysinfo>"}:                    "",
		{top: "<sysinfo type='fwcfg'><entry name='opt/com.coreos/config' file='/srv/shared/a.ign'/></sysinfo>"}:  "input /srv/shared/a.ign",
		{top: "<seclabel type='none' model='none'/>"}:                                                            "",
		{top: "<seclabel type='dynamic' model='selinux'/>"}:                                                      "security-model selinux",
		{top: invtsc + "<clock><timer name='tsc' frequency='2000000000'/></clock>"}:                              "",

		{devices: "<graphics type='vnc' passwd='aB3/x9Qz' port='5901' autoport='yes'/>"}:                  "",
		{devices: "<graphics type='vnc' port='5901' autoport='no' listen='0.0.0.0'/>"}:                    "address 0.0.0.0:5901",
		{devices: "<graphics type='spice'><listen type='address' address='192.0.2.1'/></graphics>"}:       "address 192.0.2.1:0",
		{devices: "<graphics type='vnc'><listen type='network' network='admin'/></graphics>"}:             "network admin",
		{devices: "<smartcard mode='passthrough' type='spicevmc'/>"}:                                      "",
		{devices: "<serial type='tcp'><source mode='bind' host='::1' service='7001'/></serial>"}:          "address [::1]:7001",
		{top: "<qemu:capabilities><qemu:add capability='incremental-backup'/></qemu:capabilities>"}:       "",
		formatArguments("-fw_cfg", "name=opt/com.coreos/config,file=/srv/shared/a.ign"):                   "input /srv/shared/a.ign",
		{devices: "<vsock><cid auto='no' address='7'/></vsock>"}:                                          "context-id 7",
		{devices: "<interface type='bridge'><source bridge='br0'/><filterref filter='web'/></interface>"}: "filter web",

		formatRBDDisk("<config file='/srv/shared/ceph.conf'/>"):                              "input /srv/shared/ceph.conf",
		formatRBDDisk("<auth username='vms'><secret type='ceph' usage='client'/></auth>"):    "secret ceph client",
		formatRBDDisk("<encryption format='luks'><secret uuid='0a81f5b2'/></encryption>"):    "secret 0a81f5b2",
		formatRBDDisk("<encryption format='luks'><secret usage='/srv/a.img'/></encryption>"): "secret volume /srv/a.img",
	} {
		d, err := judgeDomain(parts.String())
		if err := errors.Join(err, checkOffer(&d, testShared), checkTunnel(&d, testShared, parts.String())); err != nil || !d.IsMigratable() {
			t.Errorf("%#v: %s %v", parts, d.ExplainUnmovable(), err)
		}
		var claims []string
		for _, c := range d.Hardware.Claims {
			claims = append(claims, c.Kind+" "+c.Value)
		}
		if got := strings.Join(claims, ", "); got != want {
			t.Errorf("%#v claims %q, want %q", parts, got, want)
		}
	}
}

// TestUnmovableDefinitions are refused by the source or the offer, whichever of the two definitions
// has them, and by the tunnel.
func TestUnmovableDefinitions(t *testing.T) {
	for parts, want := range map[vmParts]string{
		{top: "<qemu:commandline><qemu:arg value='-fw_cfg'/></qemu:commandline>"}: "<qemu:commandline>",
		{top: "<seclabel type='none' model='apparmor'/>"}:                         "security label",
		{top: "<features><teleport/></features>"}:                                 "<features/teleport>, which headroom does not know",
		{top: "<clock file='/etc/localtime'/>"}:                                   "<clock> has a slash in its file",
		{top: "<name>db</name>"}:                                                  "<name> twice",
		{os: "<kernel>/usr/share/vmlinuz</kernel>"}:                               "libvirt.shared_paths",
		{os: "<loader readonly='no'>/usr/share/OVMF.fd</loader>"}:                 "libvirt.shared_paths",

		{devices: "<graphics type='spice'><gl enable='yes'/></graphics>"}:                           "3D graphics",
		{devices: "<tpm><backend type='passthrough'><device path='/dev/tpm0'/></backend></tpm>"}:    "TPM",
		{devices: "<input type='evdev'><source dev='/dev/input/event1'/></input>"}:                  "input device",
		{devices: "<interface type='bridge'><source network='lan' bridge='br-admin'/></interface>"}: "both a network and a device",
		{devices: "<smartcard mode='host'/>"}:                                                       "smart card",
		{devices: "<serial type='null' qemu:type='tcp'/>"}:                                          "name space",
		{devices: "<serial type='tcp'><source mode='bind' host='::' service='1'/></serial>"}:        "port of its host",
		formatRBDDisk("<config file='/etc/ceph/ceph.conf'/>"):                                       "libvirt.shared_paths",
	} {
		for _, live := range []vmParts{parts, {}} {
			d, err := judgeBoth(live.String(), parts.String())
			why := fmt.Sprint(err, d.ExplainUnmovable(), checkOffer(&d, testShared))
			if !strings.Contains(why, want) {
				t.Errorf("%#v: %s, want %q", parts, why, want)
			}
			if checkTunnel(&d, testShared, parts.String()) == nil {
				t.Errorf("%#v passes the tunnel", parts)
			}
		}
	}
}

// TestTrustNeedsOnlyTheTunnel: hosts that connect their libvirtd move what the tunnel refuses.
func TestTrustNeedsOnlyTheTunnel(t *testing.T) {
	text := vmParts{top: "<seclabel type='none'/><qemu:commandline/>", devices: "<serial type='tcp'/>"}.String()
	if all, err := inspectDefinitions(text, text, false); err != nil || all.blocker != "" || len(all.claims) > 0 {
		t.Errorf("%+v, %v", all, err)
	}
}

func TestPendingResizeIsClaimed(t *testing.T) {
	live := vmParts{}.String()
	for old, changed := range map[string]string{"1048576": "2097152", "<vcpu>1": "<vcpu>2"} {
		d, err := judgeBoth(live, strings.Replace(live, old, changed, 1))
		if err != nil || !d.IsMigratable() {
			t.Errorf("%s: %q, %v, claims %v", changed, d.ExplainUnmovable(), err, d.Hardware.Claims)
		}
	}
}

func TestSavedDefinitionMustFitTheLease(t *testing.T) {
	live := vmParts{devices: "<disk type='file' device='cdrom'><target dev='hdc'/></disk>"}.String()
	for old, changed := range map[string]string{
		"<target dev='hdc'/>": "<source file='/iso/a.iso'/><target dev='hdc'/>",
		"<devices>":           "<devices><interface type='bridge'><source bridge='br1'/></interface>",
	} {
		saved := strings.Replace(live, old, changed, 1)
		if d, err := judgeBoth(live, saved); err != nil || !strings.Contains(d.ExplainUnmovable(), "its saved definition has") {
			t.Errorf("%s: %q, %v", changed, d.ExplainUnmovable(), err)
		}
		if d, err := judgeBoth(saved, live); err != nil || !d.IsMigratable() {
			t.Errorf("%s only while it runs: %q, %v", changed, d.ExplainUnmovable(), err)
		}
	}
}

// TestXenGuestPasses with what libvirt says of it while it runs, and with both notes in its metadata.
func TestXenGuestPasses(t *testing.T) {
	const text = `<domain type='xen' id='1'><name>web</name><uuid>00000000-0000-4000-8000-000000000001</uuid>
		<metadata><headroom:vm xmlns:headroom="urn:headroom:1"><policy private-networks="leave"/></headroom:vm>
		<checkpoints:list xmlns:checkpoints="` + checkpointsURI + `"><checkpoints:domaincheckpoint/></checkpoints:list></metadata>
		<memory>131072</memory><vcpu placement='static'>1</vcpu><clock offset='utc' adjustment='reset'/>
		<os><type arch='x86_64' machine='xenpvh'>xenpvh</type><kernel>/srv/shared/vmlinuz</kernel></os>
		<devices><controller type='xenbus' index='0'/><memballoon model='xen'/>
		<interface type='bridge'><source network='default' bridge='virbr0'/><script path='vif-bridge'/><target dev='vif1.0'/></interface>
		<console type='pty' tty='/dev/pts/1'><source path='/dev/pts/1'/><target type='xen' port='0'/></console></devices></domain>`
	d, err := judgeBoth(text, "")
	if err := errors.Join(err, checkTunnel(&d, testShared, text)); err != nil || !d.IsMigratable() || !d.Metadata.LeavesPrivateNetworks {
		t.Errorf("%+v, %v", d, err)
	}
}

func TestCookieWithLeases(t *testing.T) {
	const cookie = "<qemu-migration><lockstate driver='sanlock'><leases>ls:web:/srv/leases:0</leases></lockstate>%s</qemu-migration>"
	if err := new(Arrival).CheckDescription(fmt.Sprintf(cookie, "")); err != nil {
		t.Error(err)
	}
	if err := new(Arrival).CheckDescription(fmt.Sprintf(cookie, "<nbd socket='/run/x'/>")); err == nil {
		t.Error("a path in a cookie passes")
	}
}

// TestNoSecretIsShown plants one wherever a definition may have one, beside things that are refused.
func TestNoSecretIsShown(t *testing.T) {
	const secret = "aB3/x9Qz"
	for _, parts := range []vmParts{
		{devices: "<graphics type='vnc' passwd='S'/>"}, {devices: "<graphics type='rdp' username='me' passwd='S'/>"},
		{devices: "<graphics type='vnc' token='S'/>"}, {devices: "<graphics type='vnc' passwd='&S'/>"},
		{os: "<cmdline>password=S</cmdline>"}, {os: "<initenv name='KEY'>S</initenv>"},
		{top: "<sysinfo type='smbios'><oemStrings><entry>io.systemd.credential:key=S</entry></oemStrings></sysinfo>"},
		{top: "<sysinfo type='fwcfg'><entry name='opt/key'>S</entry></sysinfo>"},
		{top: "<qemu:commandline><qemu:arg value='secret,data=S'/></qemu:commandline>"},
		{top: "<description>S</description>"}, {top: "<bootloader_args>S</bootloader_args>"}, {top: "<vault>S</vault>"},
		{top: "<metadata><x:key xmlns:x='urn:x'>S</x:key></metadata>"},
		formatRBDDisk("<cookies><cookie name='session'>S</cookie></cookies>"),
		{devices: "<disk type='network'><source protocol='https' name='a.iso' query='token=S'/><target dev='vda'/></disk>"},
	} {
		text := strings.ReplaceAll(parts.String(), "S", secret)
		d, err := judgeDomain(text)
		shown := fmt.Sprintf("%+v %v %v %v", d, err, checkOffer(&d, nil), new(Arrival).CheckDescription(text))
		if strings.Contains(shown, "aB3") {
			t.Errorf("%#v: %s", parts, shown)
		}
	}
}

var (
	emulatorElement = regexp.MustCompile(`<emulator>[^<]*</emulator>`)
	particulars     = regexp.MustCompile(`"[^"]*"|disk [a-z]+ |: .*|\n.*`)
)

// TestOthersDefinitions checks that no definition is refused only in the tunnel. DEFINITIONS is a
// pattern for more files, such as tests/qemuxmlconfdata/*.xml of libvirt's source. The destination
// has QEMU, and no shared paths.
func TestOthersDefinitions(t *testing.T) {
	_, ours := arrivalOf(t)
	files, err := filepath.Glob(cmp.Or(os.Getenv("DEFINITIONS"), "testdata/*.xml"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no definitions: %v", err)
	}
	reasons := map[string]int{}
	for _, file := range files {
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		text := emulatorElement.ReplaceAllLiteralString(string(b), emulatorElement.FindString(ours))
		d, err := judgeDomain(text)
		if err == nil && !d.IsMigratable() {
			err = errors.New(d.ExplainUnmovable())
		}
		if err = cmp.Or(err, checkOffer(&d, nil)); err != nil {
			reasons[particulars.ReplaceAllString(err.Error(), "")]++
			continue
		}
		if d.NameJob() != "" {
			reasons["it is busy"]++
		} else if err := checkTunnel(&d, nil, text); err != nil {
			t.Errorf("%s is refused only in the tunnel: %v", filepath.Base(file), err)
		} else {
			reasons["accepted"]++
		}
	}
	for _, why := range slices.SortedFunc(maps.Keys(reasons), func(a, b string) int { return reasons[b] - reasons[a] }) {
		t.Logf("%4d of %d: %s", reasons[why], len(files), why)
	}
}
