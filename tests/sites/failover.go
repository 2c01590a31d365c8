package sites

import (
	"cmp"
	"slices"
)

// This file works out N+1 from the ground truth. Between surelyTolerates and mayTolerate lie the cases that depend
// on a forecast, or are too large for the exhaustive search.

// listFailureDomains returns the hosts that can fail together, by the name of the host or zone.
func (s *Site) listFailureDomains() map[string][]*Host {
	domains := map[string][]*Host{}
	for _, h := range s.Hosts {
		domains[h.Name] = []*Host{h}
		if h.Zone != "" {
			domains[h.Zone] = append(domains[h.Zone], h)
		}
	}
	return domains
}

func dropBins(bins []*bin, hosts []*Host) []*bin {
	return slices.DeleteFunc(slices.Clone(bins), func(b *bin) bool { return slices.Contains(hosts, b.Host) })
}

// movesWith reports whether another VM is this one, or must stay with it.
func (vm VMSpec) movesWith(other VMSpec) bool {
	return other.Name == vm.Name || other.With == vm.Name || vm.With == other.Name
}

// listDisplaced returns the VMs that need another host after a failure, the largest first. It leaves out those
// that the rules would keep from all other hosts.
func listDisplaced(all []*bin, lost []*Host) (vms []VMSpec) {
	others := dropBins(all, lost)
	for _, home := range all {
		if !slices.Contains(lost, home.Host) {
			continue
		}
		for _, vm := range home.vms {
			allowsGroup := func(b *bin) bool {
				return !slices.ContainsFunc(home.vms, func(mate VMSpec) bool {
					return vm.movesWith(mate) &&
						(!mate.mayLeave() || mate.whyForbidden(b.Host) != "" || findAntiAffineVM(others, mate, b) != "")
				})
			}
			if slices.ContainsFunc(others, allowsGroup) {
				vms = append(vms, vm)
			}
		}
	}
	slices.SortStableFunc(vms, func(a, b VMSpec) int { return cmp.Compare(b.GiB, a.GiB) })
	return vms
}

// mayTolerate is false if the VMs of the lost hosts certainly do not fit on the others that are not off.
func mayTolerate(all []*bin, lost, off []*Host) bool {
	vms, bins := listDisplaced(all, lost), dropBins(all, slices.Concat(lost, off))
	return sumGiB(vms) <= sumFreeGiB(bins) && canPack(vms[:min(len(vms), searchLimit)], bins, 1)
}

// surelyTolerates is true if the search finds places for all VMs of the lost hosts, even for their bursts and
// during the hosts' hourly jobs.
func surelyTolerates(all []*bin, lost []*Host) bool {
	const maxSteps = 100_000
	var bins []*bin
	for _, b := range dropBins(all, lost) {
		bins = append(bins, &bin{b.Host, append(slices.Clip(b.vms), VMSpec{Name: "job", GiB: b.JobGiB})})
	}
	vms := listDisplaced(all, lost)
	return sumGiB(vms) <= sumFreeGiB(bins) && searchPacking(vms, bins, lossShare, maxSteps)
}
