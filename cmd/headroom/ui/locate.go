package ui

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/cmd/headroom/actions"
	"headroom/cmd/headroom/display"
	"headroom/internal/names"
)

// locateVM finds a VM by its name, UUID or vmid. It asks all hosts only if the VM is neither on the likely one, which may be
// empty, nor where the overview has it.
func (s *Server) locateVM(ctx context.Context, likelyHost, name string) (host string, vm api.VM, err error) {
	c, err := s.loadCluster(ctx)
	if err != nil {
		return "", vm, err
	}

	name = resolveReference(c, name)
	if namesakes := listNamesakes(c, name); likelyHost == "" && len(namesakes) > 1 {
		return "", vm, fmt.Errorf("%w: several guests are named %s; give one of these instead: %s", api.ErrConflict, name, strings.Join(namesakes, ", "))
	}

	isWanted := func(vm api.VM) bool { return vm.Name == name || vm.ID == name }
	var candidates []string
	if likelyHost != "" {
		candidates = append(candidates, likelyHost)
	}
	for _, listed := range display.ListVMs(c) {
		if listed.Name == name || listed.ID == name {
			candidates = append(candidates, listed.Host)
		}
	}
	for _, host := range slices.Compact(candidates) {
		client, _, err := s.clientOf(ctx, host)
		if err != nil {
			return "", vm, err
		}
		list, _ := client.Guests(ctx) // the search of all hosts reports a failure
		if i := slices.IndexFunc(list, isWanted); i >= 0 {
			return host, list[i], nil
		}
	}
	err = fmt.Errorf("%w: no host runs a VM %s", api.ErrNotFound, name)
	for _, h := range actions.ListVMs(ctx, s.opts.Client, *c) {
		if i := slices.IndexFunc(h.VMs, isWanted); i >= 0 {
			return h.Host, h.VMs[i], nil
		}
		if h.Problem != "" {
			err = fmt.Errorf("%w: %s is on no host that answers. Data of %s is missing: %s", api.ErrNotFound, name, h.Host, h.Problem)
		}
	}
	if fate := s.describeLostGuest(c, name); fate != "" {
		err = fmt.Errorf("%w: %s", api.ErrNotFound, fate)
	}
	return "", vm, err
}

// listNamesakes returns the vmid, or else the UUID, of each guest with a name.
func listNamesakes(c *api.Cluster, name string) (found []string) {
	for _, vm := range display.ListVMs(c) {
		if vm.Name == name {
			found = append(found, cmp.Or(vm.Reference, vm.ID))
		}
	}

	slices.Sort(found)
	return slices.Compact(found) // a migrating guest may be listed twice
}

// resolveReference returns the UUID of the guest with a vmid, unless a guest has that as its name. It returns any other word as it is.
func resolveReference(c *api.Cluster, word string) string {
	guests := display.ListVMs(c)
	isNamed := slices.ContainsFunc(guests, func(vm display.PlacedVM) bool { return vm.Name == word })
	i := slices.IndexFunc(guests, func(vm display.PlacedVM) bool { return hasReference(&vm.OverviewVM, word) })
	if isNamed || i < 0 {
		return word
	}
	return guests[i].ID
}

// hasReference takes a vmid with or without its kind, as in "ct:200".
func hasReference(vm *api.OverviewVM, word string) bool {
	return word != "" && names.MatchesReference(vm.Reference, word)
}

// describeLostGuest advises no command that needs agents where there are none.
func (s *Server) describeLostGuest(c *api.Cluster, name string) string {
	if s.assessment == nil {
		return display.DescribeLostGuest(c.Failures, name)
	}

	for _, failure := range c.Failures {
		if display.DescribeLostGuest([]api.HostFailure{failure}, name) != "" {
			return name + " is on " + failure.Host + ", which did not answer when the cluster was read"
		}
	}

	return ""
}
