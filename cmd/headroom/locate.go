package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"headroom/agent/api"
	"headroom/internal/names"
)

// locatedVM is a VM and the host that it runs on.
type locatedVM struct {
	api.OverviewVM
	host   string
	isHere bool
}

// listClusterVMs returns the VMs of all hosts that answer.
func listClusterVMs(c api.Cluster) (out []locatedVM) {
	for _, h := range c.Hosts {
		if h.Overview == nil {
			continue
		}
		for _, vm := range h.Overview.VMs {
			out = append(out, locatedVM{vm, h.Name, h.Self})
		}
	}
	return out
}

// locateVM finds a VM on any host, by its name or UUID in any case. If there is none, it returns
// notFound, with a similar name if there is one.
func (e *env) locateVM(ctx context.Context, name string, notFound error) (locatedVM, error) {
	cluster, err := e.useClient().Cluster(ctx, 0)
	if err != nil {
		return locatedVM{}, notFound
	}
	all := listClusterVMs(cluster)
	found := names.Find(all, name, func(vm *locatedVM) (string, string) { return vm.Name, vm.ID })
	if len(found) == 0 {
		var known []string
		for _, vm := range all {
			known = append(known, vm.Name)
		}
		return locatedVM{}, fmt.Errorf("%w%s", notFound, names.Suggest(name, known))
	}
	var choices []string
	isAmbiguous := false
	for _, i := range found {
		isAmbiguous = isAmbiguous || all[i].ID != all[found[0]].ID // a migrating VM is on two hosts
		choices = append(choices, fmt.Sprintf("%s on %s (%s)", all[i].Name, all[i].host, all[i].ID))
	}
	if isAmbiguous {
		return locatedVM{}, fmt.Errorf("%w: %q may be %s: give the UUID", errUsage, name, names.Choices(choices))
	}
	return all[found[0]], nil
}

// vmRequest asks the agent of a client about a VM.
type vmRequest[T any] func(client *api.Client, ctx context.Context, vm string) (T, error)

// lookAtVM asks about a VM on whichever host it runs.
func lookAtVM[T any](ctx context.Context, e *env, name string, ask vmRequest[T]) (T, error) {
	out, err := ask(e.useClient(), ctx, name)
	if !errors.Is(err, api.ErrNotFound) {
		return out, err
	}
	vm, err := e.locateVM(ctx, name, err)
	if err != nil {
		return out, err
	}
	if vm.isHere {
		return ask(e.useClient(), ctx, vm.Name)
	}
	fmt.Fprintf(e.errOut, "%s runs on %s.\n", printable(vm.Name), printable(vm.host))
	return ask(e.useClient().On(vm.host), ctx, vm.ID)
}

// orderVM gives an order about a VM of this host. For a VM of another host it says where to give it.
func orderVM[T any](ctx context.Context, e *env, name string, order vmRequest[T]) (T, error) {
	out, refused := order(e.useClient(), ctx, name)
	if !errors.Is(refused, api.ErrNotFound) || !strings.Contains(refused.Error(), fmt.Sprintf("%q", name)) {
		return out, refused
	}
	vm, err := e.locateVM(ctx, name, refused)
	switch {
	case err != nil:
		return out, err
	case !vm.isHere:
		return out, fmt.Errorf("VM %q: %w on this host: it runs on %s; give this command there", vm.Name, api.ErrNotFound, vm.host)
	case vm.Name == name || vm.ID == name:
		return out, refused
	}
	return order(e.useClient(), ctx, vm.Name)
}
