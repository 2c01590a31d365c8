package sites

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
)

// sizeSeedInterval says which seeds of [Draw] may give dense hosts, churn and unequal cores: its multiples,
// if their site has at most maxSizeHosts and no ResourceSeed.
const sizeSeedInterval = 11

// These limit the time that a site takes.
const (
	maxSizeHosts  = 3
	maxDenseHosts = 2
)

// drawSize adds each of the three to two sites out of three.
func drawSize(r *rand.Rand, s *Scenario) {
	isDense, hasChurn, hasUnequalCores := r.IntN(3) > 0, r.IntN(3) > 0, r.IntN(3) > 0
	for i := range s.Hosts {
		h := &s.Hosts[i]
		if isDense && i < maxDenseHosts {
			addSmallVMs(r, h, VMSpec{Name: "vm"}, 35+r.IntN(25))
		}
		if hasChurn {
			addSmallVMs(r, h, VMSpec{Name: "ci", IsRunner: true}, 3)
		}
		if hasUnequalCores {
			h.Speed = pick(r, 0.7, 1, 1.4)
		}
	}
	if hasChurn {
		s.Steps = slices.Insert(s.Steps, 1, Step{Do: DrainInChurn, Host: pick(r, s.Hosts...).Name})
	}
}

// addSmallVMs also enlarges the host, so that they use 60 % of the added memory and a fifth of the added cores.
func addSmallVMs(r *rand.Rand, h *HostSpec, like VMSpec, count int) {
	for i := range count {
		vm := like
		vm.Name = fmt.Sprintf("%s-%s%d", h.Name, like.Name, i)
		vm.VCPUs, vm.GiB, vm.Cores = 2, pick(r, 1., 2, 2, 4), pick(r, 0.05, 0.1, 0.4)
		vm.Noise = 1 + r.Uint64N(1<<16)
		h.VMs = append(h.VMs, vm)
		h.GiB += vm.GiB / 0.6
		h.Cores += vm.Cores / 0.2
	}
	h.GiB, h.Cores = math.Ceil(h.GiB), math.Ceil(h.Cores)
}
