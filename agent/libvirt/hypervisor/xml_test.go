package hypervisor

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"headroom/agent/driver/drivertest"
	"headroom/agent/platform"
	"headroom/internal/blocker"
	"headroom/internal/guestcmd"
	"headroom/internal/guestspec"
)

func TestDomainsAreReadFromXML(t *testing.T) {
	moved := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	for _, c := range []struct {
		file string
		want platform.Domain
	}{
		{"macvtap", platform.Domain{ID: "11111111-2222-4333-8444-555555555555", Name: "edge", VCPUs: 2, MemoryMiB: 2048, MaxMemoryMiB: 4096,
			Taps: []string{"macvtap3", "vnet7", "vnet8"}, Macvtaps: []string{"macvtap3"}, Networks: []string{"direct:eno1", "default"},
			CPUModel: hostModel, MachineType: "pc-q35-7.2", Hardware: platform.Hardware{Type: "kvm", Arch: "x86_64"},
			Disks: []platform.Disk{{Target: "vda", Source: "rbd:vms/edge", Cache: "none", Format: guestspec.FormatRaw, Identity: "network:rbd:vms/edge"},
				{Target: "sda", ReadOnly: true}},
			Metadata: platform.Metadata{Attempt: 3, PreviousHost: "h2", MovedAt: moved,
				RecentMigrations: []time.Time{moved}, Mode: "approve", AntiAffinity: []string{"db"}}}},
		{"vhostuser", platform.Domain{ID: "21111111-2222-4333-8444-555555555555", Name: "dpdk", VCPUs: 8, MemoryMiB: 8192, MaxMemoryMiB: 8192,
			Hardware: platform.Hardware{Type: "kvm", Arch: "x86_64", CPU: `<cpu match="exact" mode="custom"><model>Cascadelake-Server</model></cpu>`},
			Taps:     []string{"vnet0"}, Networks: []string{"bridge:br0"},
			Disks: []platform.Disk{{Target: "vda", Source: "/var/lib/libvirt/images/dpdk.qcow2", Cache: "writeback", Format: guestspec.FormatQcow2,
				Image: &guestspec.Image{Format: guestspec.FormatQcow2}}}}},
		{"blockcopy", platform.Domain{ID: "31111111-2222-4333-8444-555555555555", Name: "copying", VCPUs: 1, MemoryMiB: 1024, MaxMemoryMiB: 1024,
			Blockers: blocker.List{blocker.New(blocker.Job, "block copy of vdb")},
			Hardware: platform.Hardware{Type: "kvm", Arch: "x86_64"},
			Disks: []platform.Disk{{Target: "vdb", Source: "copying.qcow2", Pool: "fast", Format: guestspec.FormatQcow2},
				{Target: "vdc", Source: "/dev/mapper/mpatha", Format: guestspec.FormatRaw}}}},
	} {
		t.Run(c.file, func(t *testing.T) {
			b, err := os.ReadFile(filepath.Join("testdata", c.file+".xml"))
			if err != nil {
				t.Fatal(err)
			}
			got, err := parseDomain(string(b))
			if err != nil {
				t.Fatal(err)
			}
			c.want.Control = guestcmd.Guest{Tool: guestcmd.Virsh, Reference: c.want.ID}
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestHazardsOfAStopAreReadFromXML(t *testing.T) {
	for element, want := range map[string]string{
		"<on_poweroff>destroy</on_poweroff>":           "",
		"<on_poweroff>restart</on_poweroff>":           "on_poweroff",
		"<devices><disk><transient/></disk></devices>": "transient disk",
	} {
		dom, err := parseDomain("<domain><name>a</name><uuid>1</uuid><vcpu>1</vcpu><memory>1024</memory>" + element + "</domain>")
		if err != nil || !strings.Contains(dom.StopHazard, want) || want == "" && dom.StopHazard != "" {
			t.Errorf("%s: %q, %v", element, dom.StopHazard, err)
		}
	}
}

func TestHugePagesAreRecognised(t *testing.T) {
	for backing, want := range map[string]int{"": 0, "<memoryBacking><locked/></memoryBacking>": 0,
		"<memoryBacking><hugepages/></memoryBacking>":                                     defaultHugePage(),
		"<memoryBacking><hugepages><page size='1' unit='G'/></hugepages></memoryBacking>": 1 << 20} {
		if d, err := parseDomain("<domain type='kvm'><name>x</name>" + backing + "</domain>"); err != nil || d.HugePageKiB != want {
			t.Errorf("%q: huge pages of %d KiB, %v; want %d", backing, d.HugePageKiB, err, want)
		}
	}
}

// TestVMsOfOtherManagersStay tries the metadata of programs that would start a VM again
// after it has moved.
func TestVMsOfOtherManagersStay(t *testing.T) {
	for _, c := range []struct{ metadata, manager string }{
		{`<nova:instance xmlns:nova="http://openstack.org/xmlns/libvirt/nova/1.1"><nova:name>web</nova:name></nova:instance>`, "OpenStack"},
		{`<ovirt-tune:qos xmlns:ovirt-tune="http://ovirt.org/vm/tune/1.0"/><ovirt-vm:vm xmlns:ovirt-vm="http://ovirt.org/vm/1.0"/>`, "oVirt"},
		{`<kubevirt xmlns="http://kubevirt.io"><uid/></kubevirt>`, "KubeVirt"},
		{`<libosinfo:libosinfo xmlns:libosinfo="http://libosinfo.org/xmlns/libvirt/domain/1.0"/>`, ""}, // virt-manager moves no VMs
	} {
		d, err := parseDomain("<domain type='kvm'><name>x</name><metadata>" + c.metadata + "</metadata></domain>")
		if err != nil {
			t.Fatal(err)
		}
		if d.IsMigratable() != (c.manager == "") || !strings.Contains(d.ExplainUnmovable(), c.manager) {
			t.Errorf("%s: migratable %t, %q; want %q named", c.metadata, d.IsMigratable(), d.ExplainUnmovable(), c.manager)
		}
	}
}

func TestTerraformIsFoundInNotesAndMetadata(t *testing.T) {
	for element, want := range map[string]bool{
		"<title>made by OpenTofu</title>":                                                                           true,
		"<description>Managed by Terraform</description>":                                                           true,
		`<metadata><s:tool xmlns:s="urn:site">terraform</s:tool></metadata>`:                                        true,
		"<description>Terraform, headroom-may-migrate</description>":                                                false,
		`<metadata><vm xmlns="urn:headroom:1"><policy><partner>terraform-runner</partner></policy></vm></metadata>`: false,
		"<description>made by hand</description>":                                                                   false,
	} {
		d, err := parseDomain("<domain type='kvm'><name>terraform-runner</name>" + element + "</domain>")
		if sign := d.Terraform.FindHoldingSign(); err != nil || (sign != "") != want {
			t.Errorf("%s: %q, %v", element, sign, err)
		}
	}
}

func TestPinOfTheTerraformGuideIsUnderstood(t *testing.T) {
	guide, err := os.ReadFile("../../../docs/guide/terraform.md")
	if err != nil {
		t.Fatal(err)
	}

	metadata := regexp.MustCompile(`<h:vm .*</h:vm>`).FindString(string(guide))
	d, err := parseDomain("<domain type='kvm'><name>x</name><metadata>" + metadata + "</metadata></domain>")
	if err != nil || d.Metadata.Pin != "here" {
		t.Errorf("%s: %+v, %v", metadata, d.Metadata, err)
	}
}

func TestDevicesOfTheHostBlockMigrations(t *testing.T) {
	for _, c := range []struct{ device, why string }{
		{"<hostdev mode='subsystem' type='pci'><source><address domain='0x0000' bus='0x01' slot='0x00' function='0x0'/></source></hostdev>",
			"device of the host"},
		{"<filesystem type='mount'><source dir='/srv'/><target dir='x'/></filesystem>", "host directory"},
		{"<shmem name='s'><model type='ivshmem-plain'/></shmem>", "shares memory"},
		{"<memory model='nvdimm'><source><path>/dev/pmem0</path></source><target><size unit='KiB'>524288</size></target></memory>", "persistent memory"},
		{"<interface type='hostdev'><source><address type='pci' domain='0x0000' bus='0x01' slot='0x00' function='0x1'/></source></interface>",
			"network device of the host"},
		{"<interface type='vdpa'><source dev='/dev/vhost-vdpa-0'/></interface>", "network device of the host"},
		{"<interface type='ethernet'><target dev='tap9'/></interface>", "outside libvirt"},
		{"<interface type='user'/>", "would not survive"},
		{"<disk type='nvme'><source type='pci' namespace='1'><address domain='0x0' bus='0x1' " +
			"slot='0x0' function='0x0'/></source><target dev='vda'/></disk>", "device of the host"},
	} {
		d, err := judgeDomain("<domain type='kvm'><name>x</name><devices>" + c.device + "</devices></domain>")
		if err != nil {
			t.Errorf("%s: %v", c.device, err)
		} else if !strings.Contains(drivertest.DescribeObjections(d), c.why) {
			t.Errorf("%s: migratable %t (%q), want it not, for %q", c.device, d.IsMigratable(), d.ExplainUnmovable(), c.why)
		}
	}
}

// TestMalformedMetadataKeepsTheDomainVisible checks that such a VM is listed, and does not
// migrate.
func TestMalformedMetadataKeepsTheDomainVisible(t *testing.T) {
	for _, inner := range []string{
		`<h:vm xmlns:h="urn:headroom:1"><migration attempt="-1"/></h:vm>`,
		`<h:vm xmlns:h="urn:headroom:1"><migration moved-at="yesterday"/></h:vm>`,
		`<h:vm xmlns:h="urn:headroom:1"><policy mode="fast"/></h:vm>`,
		`<h:vm xmlns:h="urn:headroom:1"><policy pin="` + strings.Repeat("x", 16<<10) + `"/></h:vm>`,
		`<h:vm xmlns:h="urn:headroom:1"><past>` + strings.Repeat(`<moved at=""/>`, 257) + `</past></h:vm>`,
	} {
		d, err := parseDomain("<domain><name>x</name><metadata>" + inner + "</metadata></domain>")
		if err != nil || d.Name != "x" || d.IsMigratable() || !strings.Contains(d.ExplainUnmovable(), "metadata") {
			t.Errorf("%.60s: %+v, %v; want it listed and not migratable", inner, d, err)
		}
	}
}

func TestSizesHaveUnits(t *testing.T) {
	for unit, want := range map[string]float64{"": 1, "KiB": 1, "MiB": 1024, "G": 1 << 20, "gib": 1 << 20, "K": 1, "b": 1.0 / 1024, "KB": 1000.0 / 1024} {
		if got := inMiB(1024, unit); got != want {
			t.Errorf("1024 %q is %g MiB, want %g", unit, got, want)
		}
	}
}

func FuzzParseDomain(f *testing.F) {
	files, err := filepath.Glob("testdata/*.xml")
	if err != nil {
		f.Fatal(err)
	}
	for _, name := range files {
		b, err := os.ReadFile(name)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(string(b))
	}
	f.Add(`<domain><metadata></all><vm xmlns="urn:headroom:1"/></metadata></domain>`)
	f.Fuzz(func(t *testing.T, text string) {
		d, err := parseDomain(text)
		if err == nil && !d.IsMigratable() && d.ExplainUnmovable() == "" {
			t.Error("not migratable without a reason")
		}
		if _, err := parseCapabilities(text); err == nil && text == "" {
			t.Error("an empty text has capabilities")
		}
	})
}

// TestNetworksHaveTheirOwnNames checks that a VM needs libvirt's network at its destination,
// and not the bridge or device that the network consists of here.
func TestNetworksHaveTheirOwnNames(t *testing.T) {
	d, err := parseDomain(`<domain type='kvm'><name>web</name><devices>
		<interface type='ethernet'/>
		<interface type='bridge'><source network='lan' portid='7' bridge='br0'/><target dev='vnet0'/></interface>
		<interface type='direct'><source network='dmz' dev='eth1' mode='bridge'/></interface>
		<interface type='network'><source network='default'/></interface>
		<interface type='bridge'><source bridge='br1'/></interface></devices></domain>`)
	if want := []string{"lan", "dmz", "default", "bridge:br1"}; err != nil || !slices.Equal(d.Networks, want) {
		t.Errorf("needs the networks %v, %v; want %v", d.Networks, err, want)
	}
	if !slices.Equal(d.Taps, []string{"vnet0"}) {
		t.Errorf("has the taps %v", d.Taps)
	}
}

// TestMetadataIsFoundInADefinition beside that of another program, which contains an element like ours.
func TestMetadataIsFoundInADefinition(t *testing.T) {
	const foreign = `<other xmlns="urn:x"><vm/><vm xmlns="urn:headroom:1"><migration attempt="99"/></vm></other>`
	for policy, blocker := range map[string]string{`<policy pin="hv1"/>`: "", `<policy pin="hv1"><afinity>db</afinity></policy>`: "afinity"} {
		d, err := parseDomain("<domain><metadata>" + foreign + `<vm xmlns="urn:headroom:1"><migration attempt="3"/>` + policy + "</vm></metadata></domain>")
		if err != nil || d.Metadata.Attempt != 3 || d.Metadata.Pin != "hv1" {
			t.Errorf("%s is read as %+v, %v", policy, d.Metadata, err)
		}
		if blocker != "" && (d.IsMigratable() || !strings.Contains(d.ExplainUnmovable(), blocker)) {
			t.Errorf("%s: the VM may move: %q", policy, d.ExplainUnmovable())
		}
	}
}

// TestBackingFilesCount: a disk is shared only if the images that it is based on are.
func TestBackingFilesCount(t *testing.T) {
	d, err := parseDomain(`<domain type='kvm'><name>x</name><devices><disk type='file' device='disk'><source file='/nfs/web.qcow2'/>
<backingStore type='file'><source file='/var/lib/base.qcow2'/><backingStore type='network'><source protocol='rbd' name='vms/base'/><backingStore/></backingStore></backingStore>
<target dev='vda'/></disk></devices></domain>`)
	if err != nil {
		t.Fatal(err)
	}
	var sources []string
	for _, disk := range d.Disks {
		sources = append(sources, disk.Source)
	}
	if got := strings.Join(sources, " "); got != "/nfs/web.qcow2 /var/lib/base.qcow2 rbd:vms/base" {
		t.Errorf("the disks are %q, want the whole chain", got)
	}
}

// virsh refuses to eject a medium from a definition that has none, as after virt-install --cloud-init.
func TestEjectCommandFitsTheDefinitions(t *testing.T) {
	cd := layer{Disk: platform.Disk{Target: "sda", Source: "/i/seed.iso", ReadOnly: true}}
	for _, c := range []struct {
		state platform.State
		saved platform.Disk
		flags string
	}{
		{platform.Running, cd.Disk, "--force --live --config"},
		{platform.Running, platform.Disk{Target: "sda"}, "--force --live"},
		{platform.ShutOff, cd.Disk, "--config"},
	} {
		got := explainLayer(
			&platform.Domain{Name: "my vm", State: c.state},
			&definitions{saved: &platform.Domain{Disks: []platform.Disk{c.saved}}},
			&cd,
			os.ErrNotExist,
		)
		if want := "`virsh change-media 'my vm' sda --eject " + c.flags + "`"; !strings.HasSuffix(got, want) {
			t.Errorf("got %q, want %s", got, want)
		}
	}
}
