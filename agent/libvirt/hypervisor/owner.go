package hypervisor

import (
	"encoding/xml"
	"slices"
	"strings"

	"libvirt.org/go/libvirtxml"

	"headroom/agent/platform"
	"headroom/internal/shell"
)

// otherManagers are the programs that run VMs through libvirt and decide themselves
// where a VM runs, by the XML namespace of the metadata that they write.
var otherManagers = []struct{ namespace, name string }{
	{"http://openstack.org/xmlns/libvirt/nova/", "OpenStack"},
	{"http://ovirt.org/vm/", "oVirt"},
	{"http://kubevirt.io", "KubeVirt"},
	{"http://opennebula.org/xmlns/libvirt/", "OpenNebula"},
}

// managerOf names the program whose metadata the domain carries; "" for none that
// is known.
func managerOf(metadata string) string {
	var all struct {
		Elements []struct{ XMLName xml.Name } `xml:",any"`
	}
	if err := xml.Unmarshal([]byte("<all>"+metadata+"</all>"), &all); err != nil {
		return "" // findMetadata reports malformed metadata
	}
	for _, e := range all.Elements {
		for _, m := range otherManagers {
			if strings.HasPrefix(e.XMLName.Space, m.namespace) {
				return m.name
			}
		}
	}
	return ""
}

// checkPersistent keeps a running transient domain where it is. Programs that start
// VMs by themselves, such as Pacemaker, make them transient. When such a VM is gone
// from its host, they start it again, and it would run twice.
func checkPersistent(d *platform.Domain) {
	if d.State.Live() && !d.Persistent {
		d.Block("it is transient, as VMs of Pacemaker and other managers are, which would start it again here: " +
			"if no other program manages it, make it persistent with " +
			"`virsh dumpxml --inactive --security-info " + shell.QuoteGuest(d.Name, d.ID) + " | virsh define /dev/stdin`")
	}
}

// whyNoStop returns platform.Domain.StopHazard of a domain that no other program manages.
func whyNoStop(x *libvirtxml.Domain) string {
	if x.OnPoweroff != "" && x.OnPoweroff != "destroy" {
		return "its setting on_poweroff keeps it from staying off"
	}

	isTransient := func(disk libvirtxml.DomainDisk) bool { return disk.Transient != nil }
	if x.Devices != nil && slices.ContainsFunc(x.Devices.Disks, isTransient) {
		return "it has a transient disk, so a stop discards what was written"
	}
	return ""
}
