package server

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/agent/platform"
	"headroom/agent/rules"
	"headroom/agent/vms"
	"headroom/internal/names"
)

// listDefinedGuests returns platform.Members.Guests, or nil.
func (s *Source) listDefinedGuests() map[string]platform.ListedGuest {
	if s.opts.Features.Members == nil {
		return nil
	}

	return cmp.Or(s.opts.Features.Members.DescribeMembers(), &platform.Members{}).Guests
}

// ListVMIDs returns the guests that the platform numbers. Those that run have the name and the UUID from their host.
func (s *Source) ListVMIDs(ctx context.Context) []api.NumberedGuest {
	numbered := []api.NumberedGuest{}

	defined := s.listDefinedGuests()
	hasVMID := func(vm vms.VM) bool { return names.FindVMID(vm.Domain.Reference) != "" }

	if defined == nil && !slices.ContainsFunc(s.opts.View().VMs, hasVMID) {
		return numbered
	}

	hosts := s.Cluster(ctx, 0).Hosts
	running := map[string]api.NumberedGuest{}

	for _, h := range hosts {
		if h.Overview == nil {
			continue
		}

		for _, vm := range h.Overview.ListGuests() {
			vmid := names.FindVMID(vm.Reference)
			running[vmid] = api.NumberedGuest{VMID: vmid, ID: vm.ID, Name: vm.Name, Host: h.Name}
		}
	}

	for _, guest := range running {
		numbered = append(numbered, guest)
	}

	for reference, g := range defined {
		guest := api.NumberedGuest{VMID: names.FindVMID(reference), Name: g.Name, Host: g.Node}
		if _, runs := running[guest.VMID]; runs {
			continue
		}

		if i := slices.IndexFunc(
			hosts,
			func(h api.ClusterHost) bool { return names.SameHost(h.Name, g.Node) },
		); i >= 0 {
			guest.Host = hosts[i].Name
		}

		numbered = append(numbered, guest)
	}

	aliases := listNamesakeAliases(defined)
	for i := range numbered {
		numbered[i].Alias = aliases[numbered[i].VMID]
	}

	slices.SortFunc(numbered, func(a, b api.NumberedGuest) int { return names.Compare(a.VMID, b.VMID) })

	return numbered
}

// listNamesakeAliases returns those of the guests that share their name, by vmid.
func listNamesakeAliases(defined map[string]platform.ListedGuest) map[string]string {
	counts := map[string]int{}
	for _, g := range defined {
		counts[strings.ToLower(g.Name)]++
	}

	aliases := map[string]string{}

	for reference, g := range defined {
		if counts[strings.ToLower(g.Name)] > 1 {
			aliases[names.FindVMID(reference)] = g.Alias
		}
	}

	return aliases
}

// fetchRoster asks the platform for the guests of the cluster, or else the hosts.
func (s *Source) fetchRoster(ctx context.Context) rules.Roster {
	roster := rules.Roster{IsComplete: true}

	if defined := s.listDefinedGuests(); defined != nil {
		for _, g := range defined {
			roster.Names = append(roster.Names, g.Name, g.Alias)
			roster.IsComplete = roster.IsComplete && (g.Name != "" || g.State != "")
		}

		slices.Sort(roster.Names)

		return roster
	}

	for _, h := range s.Cluster(ctx, 0).Hosts {
		listed, isComplete := listGuestNames(&h)
		roster.Names = append(roster.Names, listed...)
		roster.IsComplete = roster.IsComplete && isComplete
	}

	return roster
}

// listGuestNames returns the guests that are defined on a host, as far as it has named them.
func listGuestNames(h *api.ClusterHost) (listed []string, isComplete bool) {
	switch o := h.Overview; {
	case o != nil:
		for _, vm := range o.VMs {
			listed = append(listed, vm.Name)
		}

		listed = append(listed, o.OfflineGuests...)
		hasInventory := len(listed) > 0 || len(o.NotReady) == 0

		return listed, hasInventory && len(o.OfflineGuests) < maxOfflineGuests
	case h.Sleep != nil:
		return h.Sleep.ShutOff, len(h.Sleep.ShutOff) < cluster.MaxShutOff
	}

	return nil, !h.State.IsMember()
}
