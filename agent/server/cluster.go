package server

import (
	"cmp"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/internal/names"
	"headroom/internal/shell"
	"headroom/planner"
)

// Members returns the hosts of the cluster, sorted by name.
func (s *Source) Members() []api.Member {
	if s.opts.Mesh == nil {
		return []api.Member{{ID: string(s.opts.ID), Name: s.opts.Name, Self: true, Status: "alone", State: s.ownState(), Free: map[string]int{}}}
	}
	var out []api.Member
	for _, h := range s.opts.Cluster.ListHosts() {
		m := &h.Gossip
		member := api.Member{ID: string(h.ID), Name: h.Name, Addr: m.Addr, RPCAddr: m.Tags.RPCAddr, Status: h.GossipStatus(), State: h.HostState,
			Self: h.IsSelf, Draining: h.IsDraining(), Zone: h.Zone, Free: map[string]int{}}
		if m.HasDigest {
			for i, class := range s.opts.Policy().SlotClasses {
				member.Free[class.Name] = int(m.Digest.Free[i])
			}
			member.Incoming = int(m.Digest.Incoming)
			member.Pressure, member.DigestAgeS = api.KnownOrNil(float64(m.Digest.Pressure)/100), api.Seconds(m.DigestAge)
		}
		if m.RTTKnown {
			member.RTTMS = api.Milliseconds(m.RTT)
		}
		out = append(out, member)
	}
	slices.SortFunc(out, func(a, b api.Member) int { return cmp.Or(names.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return out
}

// Slots returns the shadow slots of this host.
func (s *Source) Slots() []api.Slot {
	p := s.opts.Policy()
	var out []api.Slot
	measured := s.opts.Failover.CountSlots()
	if len(measured) != len(p.SlotClasses) { // the settings were just reloaded
		measured = nil
	}
	for i, slot := range planner.Slots(s.opts.View().Host, p.SlotClasses, p.SlotProbability, time.Now()) {
		class, careful := p.SlotClasses[i], slot.Free
		if measured != nil {
			slot = measured[i]
			careful = min(careful, slot.Free) // only that count knows the traffic of new VMs, and the past week
		}
		out = append(out, api.Slot{Class: slot.Class, VCPU: float64(class.VCPU), MemoryMiB: float64(class.Memory), Free: slot.Free,
			Careful: &careful, Measured: measured != nil, Probability: slot.Probability, Until: slot.Until.UTC(), Why: slot.Why})
	}
	return out
}

// Offers returns the offers that q asks for, given and received.
func (s *Source) Offers(q api.Query) (api.List[api.Offer], error) {
	list, err := s.opts.Offers.List(q)
	for i := range list.Items {
		list.Items[i].Peer = s.hostName(planner.HostID(list.Items[i].Peer))
	}
	return list, err
}

// explainSleep says that the host of a name or ID sleeps, and what to do; "" if it does not.
func (s *Source) explainSleep(host string) string {
	for _, h := range s.opts.Power.Power().Sleepers {
		if h.Name == host || h.ID == host {
			return h.Name + " is asleep; `" + shell.FormatWake(h.Name) + "` wakes it"
		}
	}
	return ""
}

func (s *Source) hostName(id planner.HostID) string { return s.opts.Cluster.HostName(id) }

func (s *Source) ownState() api.HostState {
	return s.opts.Hosts.Self().HostState
}
