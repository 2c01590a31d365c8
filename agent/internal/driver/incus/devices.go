package incus

import (
	"cmp"
	"fmt"

	"headroom/agent/internal/driver/managed"
	"headroom/agent/platform"
)

func (m *Manager) addNIC(dom *platform.Domain, c *cluster, in *instance, name string) {
	nic := in.Devices[name]
	network := findObject(c.networks, cmp.Or(nic["network"], nic["parent"]))
	if tap := in.Config["volatile."+name+".host_name"]; tap != "" {
		dom.Taps = append(dom.Taps, tap)
		if nic["nictype"] == "macvlan" || network.Type == "macvlan" {
			dom.Macvtaps = append(dom.Macvtaps, tap)
		}
	}
	switch kind := nic["nictype"]; {
	case network.Type == "sriov" || network.Type == "physical" && nic["network"] != "":
		dom.Block(fmt.Sprintf("its device %s in the network %s is a card of this host: connect it to a bridge or to an OVN network", name, network.Name))
	case nic["network"] != "": // each member has it
	case kind == "bridged" || kind == "macvlan":
		dom.Networks = append(dom.Networks, nic["parent"])
	default:
		dom.Block(fmt.Sprintf("its device %s of nictype %.40s belongs to this host: connect it to a bridge or to an OVN network", name, kind))
	}
	if network.Type == "bridge" && !dom.Metadata.LeavesPrivateNetworks && managed.EndsAtHost(m.netDir, network.Name, m.listNamedPorts()...) {
		dom.Block(fmt.Sprintf("its network %s ends at this host, so it would lose its connections: if that does no harm, run %s",
			network.Name, in.formatCommand("config set", keyPrefix+"private-networks=leave")))
	}
}

// listNamedPorts returns the ports of this host's instances whose names their owners have chosen.
func (m *Manager) listNamedPorts() (out []string) {
	list, _ := m.list.Last()
	for i := range list.instances {
		for _, d := range list.instances[i].Devices {
			if name := d["host_name"]; name != "" {
				out = append(out, name)
			}
		}
	}
	return out
}

func addDisk(dom *platform.Domain, c *cluster, in *instance, name string) {
	d := in.Devices[name]
	disk := platform.Disk{Target: name, Source: cmp.Or(d["source"], in.fullName())}
	switch pool := d["pool"]; {
	case d["source"] == "cloud-init:config" || d["source"] == "agent:config": // Incus makes them anew
		return
	case pool != "" && c.isShared(pool):
		if findObject(c.pools, pool).Driver == "ceph" {
			disk.Identity = platform.NetworkIdentity + pool + "/" + disk.Source
		}
	case pool != "" && (d["path"] == "/" || isTrue(d["dependent"])):
		size, err := parseSize(cmp.Or(d["size"], findObject(c.pools, pool).Config["volume.size"]))
		if err != nil {
			size = defaultDiskBytes
		}
		managed.AddCopiedDisk(dom, disk, pool, int64(size))
		dom.LocalDisks = fmt.Sprintf("its disk %s is in the pool %s, which each host has for itself", name, pool)
		if !dom.Metadata.MovesDisks {
			dom.LocalDisks += ": use --with-disks, or to copy it with each migration, run " + in.formatCommand("config set", keyPrefix+"disks=move")
		}
		return
	default:
		dom.Block(fmt.Sprintf("its disk %s is only on this host: a volume of a shared pool would move with it", name))
	}
	dom.Disks = append(dom.Disks, disk)
}
