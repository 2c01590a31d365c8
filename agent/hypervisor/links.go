package hypervisor

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// hostLinks are the network interfaces of a host.
type hostLinks []netlink.Link

func readLinks() (links hostLinks, err error) {
	const tries = 5
	for range tries {
		if links, err = netlink.LinkList(); !errors.Is(err, netlink.ErrDumpInterrupted) { // a VM has started meanwhile
			break
		}
	}
	if err != nil {
		return nil, fmt.Errorf("list the network interfaces: %w", err)
	}
	return links, nil
}

func (all hostLinks) find(name string) netlink.Link {
	if i := slices.IndexFunc(all, func(l netlink.Link) bool { return l.Attrs().Name == name }); i >= 0 {
		return all[i]
	}
	return nil
}

// names lists what VMs can be connected to, in the form of Domain.Networks.
func (all hostLinks) names() (out []string) {
	for _, l := range all {
		if l.Type() == "bridge" || l.Type() == openVSwitch {
			out = append(out, bridgePrefix+l.Attrs().Name)
		}
		if leadsOut(l) {
			out = append(out, directPrefix+l.Attrs().Name)
		}
	}
	return out
}

// openVSwitch is the type of that program's bridges. Only its daemon knows their ports, and they
// work also while they are down.
const openVSwitch = "openvswitch"

// leadsOut reports whether an interface may lead to other machines.
func leadsOut(l netlink.Link) bool {
	a := l.Attrs()
	isVirtual := l.Type() == "tuntap" || strings.HasPrefix(a.Name, "vif")
	// libvirt and Xen begin the address of a VM's port with fe. The tap of a VPN has another one.
	ofVM := isVirtual && (len(a.HardwareAddr) > 0 && a.HardwareAddr[0] == 0xfe || strings.HasSuffix(a.Name, "-nic"))
	return !ofVM && l.Type() != "dummy" && l.Type() != "macvtap" && a.RawFlags&unix.IFF_LOOPBACK == 0
}

// reach says where a network leads on one host.
type reach struct {
	// private says why the network ends at this host; "" if it does not.
	private string
	// down says why it carries nothing now; "" if it does.
	down string
	// tags name the VLANs or VXLANs that it leads to. It is nil unless every uplink has one.
	tags []string
}

// reachOfBridge looks at a bridge and its ports.
func (all hostLinks) reachOfBridge(name string) reach {
	bridge := all.find(name)
	switch {
	case bridge == nil:
		return reach{down: "there is no bridge " + name}
	case bridge.Type() != "bridge":
		return reach{}
	}
	uplinks := slices.DeleteFunc(slices.Clone(all), func(l netlink.Link) bool {
		return l.Attrs().MasterIndex != bridge.Attrs().Index || !leadsOut(l)
	})
	r := reachOfUplinks(uplinks)
	if len(uplinks) == 0 {
		r = reach{private: "bridge " + name + " has no uplink"}
	}
	if bridge.Attrs().RawFlags&unix.IFF_UP == 0 {
		r.down = "bridge " + name + " is down"
	}
	return r
}

// reachOfDevices looks at the interfaces that libvirt may choose for a macvtap.
func (all hostLinks) reachOfDevices(names ...string) reach {
	uplinks := slices.DeleteFunc(slices.Clone(all), func(l netlink.Link) bool { return !slices.Contains(names, l.Attrs().Name) })
	if len(uplinks) == 0 {
		return reach{down: "there is no interface " + strings.Join(names, " or ")}
	}
	return reachOfUplinks(uplinks)
}

func reachOfUplinks(uplinks hostLinks) (r reach) {
	var dead []string
	for _, l := range uplinks {
		if l.Attrs().RawFlags&unix.IFF_LOWER_UP == 0 {
			dead = append(dead, l.Attrs().Name)
		}
		switch l := l.(type) {
		case *netlink.Vlan:
			r.tags = append(r.tags, fmt.Sprint("VLAN ", l.VlanId))
		case *netlink.Vxlan:
			r.tags = append(r.tags, fmt.Sprint("VXLAN ", l.VxlanId))
		}
	}
	if len(dead) == len(uplinks) {
		r.down = "its uplink " + strings.Join(dead, ", ") + " is down or has no carrier"
	}
	if len(r.tags) < len(uplinks) {
		r.tags = nil // a switch may put the others into any VLAN
	}
	slices.Sort(r.tags)
	return r
}

// isOtherNetwork reports whether the tags of two hosts prove that they mean different networks.
// A VLAN and a VXLAN may be joined elsewhere.
func isOtherNetwork(here, there []string) bool {
	for _, a := range here {
		for _, b := range there {
			if a == b || strings.HasPrefix(a, "VLAN") != strings.HasPrefix(b, "VLAN") {
				return false
			}
		}
	}
	return len(here) > 0 && len(there) > 0
}
