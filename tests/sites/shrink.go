package sites

import (
	"iter"
	"reflect"
	"slices"
)

// maxShrinkPlays bounds the time that Shrink takes.
const maxShrinkPlays = 100

// Shrink returns a scenario that still fails, with as few steps, hosts, VMs and rules as it finds.
func Shrink(s Scenario, fails func(Scenario) bool) Scenario {
	for plays, hasShrunk := 0, true; hasShrunk; {
		hasShrunk = false
		for smaller := range listSmaller(s) {
			if plays++; plays > maxShrinkPlays {
				return s
			}
			if fails(smaller) {
				s, hasShrunk = smaller, true
				break
			}
		}
	}
	return s
}

func withoutItem[T any](list []T, i int) []T { return slices.Concat(list[:i], list[i+1:]) }

// listSmaller yields the scenario without one of its parts, the large parts first.
func listSmaller(s Scenario) iter.Seq[Scenario] {
	var all []Scenario
	for i := range s.Steps {
		smaller := s
		smaller.Steps = withoutItem(s.Steps, i)
		all = append(all, smaller)
	}
	for i, h := range s.Hosts {
		if len(s.Hosts) > 2 && !slices.ContainsFunc(s.Steps, func(step Step) bool { return step.Host == h.Name || step.Other == h.Name }) {
			smaller := s
			smaller.Hosts = withoutItem(s.Hosts, i)
			all = append(all, smaller)
		}
	}
	for i, h := range s.Hosts {
		for k, vm := range h.VMs {
			all = append(all, s.withVMs(i, withoutItem(h.VMs, k)))
			if plain := (VMSpec{Name: vm.Name, VCPUs: vm.VCPUs, GiB: vm.GiB, Cores: vm.Cores, IsOff: vm.IsOff}); !reflect.DeepEqual(plain, vm) {
				all = append(all, s.withVMs(i, slices.Insert(withoutItem(h.VMs, k), k, plain)))
			}
		}
	}
	return slices.Values(all)
}

func (s Scenario) withVMs(host int, vms []VMSpec) Scenario {
	s.Hosts = slices.Clone(s.Hosts)
	s.Hosts[host].VMs = vms
	return s
}
