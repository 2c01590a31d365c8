package sites

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
)

// This file knows the rules of a site by itself, and shares no code with the planner.

// bin is a host with the VMs that run there, or would.
type bin struct {
	*Host
	vms []VMSpec
}

func (s *Site) listBins(without ...*Host) (out []*bin) {
	for _, h := range s.Hosts {
		if !slices.Contains(without, h) {
			out = append(out, &bin{h, h.ListVMs()})
		}
	}
	return out
}

func (b *bin) sumUse() (gib, cores float64) {
	for _, vm := range b.vms {
		gib, cores = gib+vm.GiB, cores+vm.Cores
	}
	return gib + b.ReservedGiB, cores
}

func (vm VMSpec) mayLeave() bool {
	return !vm.IsPinned && !vm.HasLocalDisk
}

// whyForbidden says which rule about hosts keeps a VM from one; empty: none does.
func (vm VMSpec) whyForbidden(h *Host) string {
	switch {
	case vm.NeedsNewCPU && h.IsOld:
		return fmt.Sprintf("%s needs a newer CPU than %s has", vm.Name, h.Name)
	case len(vm.OnHosts) > 0 && !slices.Contains(vm.OnHosts, h.Name) && !slices.Contains(vm.OnHosts, "zone:"+h.Zone):
		return fmt.Sprintf("%s must not run on %s", vm.Name, h.Name)
	}
	return ""
}

// findAntiAffineVM returns a VM on some host whose anti-affinity keeps a VM from one of them; empty: there is none.
func findAntiAffineVM(bins []*bin, vm VMSpec, at *bin) string {
	for _, b := range bins {
		if b != at && !(strings.HasPrefix(vm.Apart, "zones:") && b.Zone != "" && b.Zone == at.Zone) {
			continue
		}
		for _, other := range b.vms {
			if vm.Apart != "" && other.Apart == vm.Apart && other.Name != vm.Name {
				return other.Name
			}
		}
	}
	return ""
}

// takes says whether a host has room for a VM, and no rule about the hosts is against it. A share below 1
// asks for a safe fit, so all VMs then count with their bursts.
func (b *bin) takes(vm VMSpec, all []*bin, coreShare float64) bool {
	gib, cores := b.sumUse()
	cores += vm.Cores
	if coreShare < 1 {
		cores = vm.peakCores()
		for i := range b.vms {
			cores += b.vms[i].peakCores()
		}
	}
	hasCapacity := gib+vm.GiB <= b.GiB && cores <= coreShare*b.Cores*b.coreSpeed()
	return hasCapacity && vm.whyForbidden(b.Host) == "" && findAntiAffineVM(all, vm, b) == ""
}

// searchLimit is how many VMs the exhaustive search takes.
const searchLimit = 8

// canPack tries all ways to put VMs on hosts, with all rules and up to a share of the cores.
func canPack(vms []VMSpec, bins []*bin, coreShare float64) bool {
	return searchPacking(vms, bins, coreShare, math.MaxInt)
}

// searchPacking is canPack that gives up after some steps.
func searchPacking(vms []VMSpec, bins []*bin, coreShare float64, steps int) bool {
	vms = slices.SortedFunc(slices.Values(vms), func(a, b VMSpec) int { return cmp.Compare(b.GiB, a.GiB) })
	allowed := make([][]*bin, len(vms))
	for i, vm := range vms {
		allowed[i] = slices.DeleteFunc(slices.Clone(bins), func(b *bin) bool { return !b.takes(vm, bins, coreShare) })
		if len(allowed[i]) == 0 {
			return false
		}
	}
	chosen := make([]*bin, len(vms))
	var try func(i int) bool
	try = func(i int) bool {
		if i == len(vms) {
			return true
		}
		if steps--; steps < 0 {
			return false
		}
		vm := vms[i]
		for _, b := range allowed[i] {
			isOK := b.takes(vm, bins, coreShare)
			for k, other := range vms[:i] {
				isOK = isOK && (chosen[k] == b || vm.With != other.Name && other.With != vm.Name)
			}
			if !isOK {
				continue
			}
			chosen[i], b.vms = b, append(b.vms, vm)
			isPacked := try(i + 1)
			if b.vms = b.vms[:len(b.vms)-1]; isPacked {
				return true
			}
		}
		return false
	}
	return try(0)
}
