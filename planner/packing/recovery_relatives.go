package packing

import (
	"strings"

	"headroom/internal/ha"
	"headroom/planner"
)

// relatives finds the guests that mandatory rules bind to a guest under HA.
type relatives struct {
	hosts []*host
	// ids are those of the guests under HA.
	ids map[planner.VMID]ha.ID
}

func newRelatives(hosts []*host) relatives {
	r := relatives{hosts: hosts, ids: map[planner.VMID]ha.ID{}}

	for _, h := range hosts {
		for i := range h.VMs {
			if vm := &h.VMs[i]; vm.HA != nil {
				r.ids[vm.Need.VM] = vm.HA.ID
			}
		}
	}

	return r
}

// addToCluster needs what newHACluster has made of the same hosts, which keeps their order and that of their guests.
func (r relatives) addToCluster(cluster ha.Cluster) {
	for k, h := range r.hosts {
		guests := cluster[k].Guests

		for i := range h.VMs {
			if h.VMs[i].HA != nil {
				guests[0].Rivals, guests[0].Companions = r.listBoundTo(&h.VMs[i].Need, h)
				guests = guests[1:]
			}
		}
	}
}

// listBoundTo leaves out the rules that are broken already.
func (r relatives) listBoundTo(n *planner.Need, own *host) (rivals, companions []ha.Relative) {
	zoneRule := planner.NewZoneRule(n.VM, n.AntiAffinity)

	for _, h := range r.hosts {
		for _, other := range h.listRelated(n) {
			relative := ha.Relative{Name: other.Name, ID: r.ids[other.VM], Nodes: []string{h.HA.Node}}
			if zoneRule.Applies(own.Zone, h.Zone) && zoneRule.Excludes(other.VM, other.AntiAffinity) {
				relative.Nodes = r.listNodesIn(h.Zone)
			}

			switch {
			case isSameVM(n, other):
			case h != own && n.Excludes(other):
				rivals = append(rivals, relative)
			case h == own && n.StaysWith(other):
				companions = append(companions, relative)
			}
		}
	}

	return rivals, companions
}

func (r relatives) listNodesIn(zone string) (nodes []string) {
	for _, h := range r.hosts {
		if strings.EqualFold(h.Zone, zone) {
			nodes = append(nodes, h.HA.Node)
		}
	}

	return nodes
}
