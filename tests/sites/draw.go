package sites

import (
	"fmt"
	"math"
	"math/rand/v2"
)

// Draw returns the scenario of a seed: an ordinary site of 2 to 12 unequal hosts, most of them small, with 40
// to 90 % of the memory and 10 to 30 % of the cores in use. All its rules hold at the beginning.
func Draw(seed uint64) Scenario {
	r := rand.New(rand.NewPCG(seed, 47))
	s := Scenario{Mode: pick(r, "auto", "auto", "advise"), Strategy: pick(r, "relieve", "")}
	fill, hasZones := 0.4+0.4*r.Float64(), r.IntN(3) == 0
	for i := range pick(r, 2, 2, 3, 3, 3, 3, 4, 4, 4, 5, 5, 6, 8, 12) {
		h := HostSpec{Name: fmt.Sprint("hv", i+1), Cores: pick(r, 16., 24, 32), GiB: pick(r, 48., 64, 64, 96), IsOld: r.IntN(4) == 0}
		if hasZones {
			h.Zone = fmt.Sprint("rack", i%3+1)
		}
		if r.IntN(8) == 0 {
			h.ReservedGiB = 4
		}
		drawVMs(r, &h, min(0.9, max(0.4, fill+0.2*r.Float64()-0.1)))
		s.Hosts = append(s.Hosts, h)
	}
	drawRules(r, s.Hosts)
	s.Steps = []Step{{Do: AskAll}}
	for i := range 3 {
		s.Steps = append(s.Steps, drawStep(r, s.Hosts, i))
	}
	s.Steps = append(s.Steps, drawStorage(r, s.Hosts), Step{Do: DrainEach})
	drawNoise(r, s.Hosts)
	if seed%resourceSeedInterval == 0 {
		s.ResourceSeed = seed
		s.Steps = append(s.Steps, Step{Do: DrainInFlood, Host: pick(r, s.Hosts...).Name})
	}
	if seed%sizeSeedInterval == 0 && len(s.Hosts) <= maxSizeHosts && s.ResourceSeed == 0 {
		drawSize(rand.New(rand.NewPCG(seed, 91)), &s)
	}
	return s
}

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// drawVMs gives a host VMs that fill about a share of its memory.
func drawVMs(r *rand.Rand, h *HostSpec, share float64) {
	left, cpuShare := share*h.GiB, 0.1+0.2*r.Float64()
	for tries := 0; tries < 12 && len(h.VMs) < 7; tries++ {
		vm := VMSpec{Name: fmt.Sprintf("%s-%c", h.Name, 'a'+len(h.VMs)), GiB: pick(r, 2., 4, 6, 8, 8, 12, 16, 16, 24, 32)}
		if vm.GiB > left {
			continue
		}
		vm.Cores = math.Round(100*cpuShare*h.Cores*vm.GiB/(share*h.GiB)*(0.5+r.Float64())) / 100
		vm.VCPUs = int(2 * math.Ceil(vm.Cores))
		vm.IsPinned, vm.HasLocalDisk, vm.NeedsNewCPU = r.IntN(40) == 0, r.IntN(40) == 0, !h.IsOld && r.IntN(8) == 0
		if vm.IsOff = r.IntN(15) == 0; !vm.IsOff {
			left -= vm.GiB
		}
		h.VMs = append(h.VMs, vm)
	}
}

func drawRules(r *rand.Rand, hosts []HostSpec) {
	for i := range hosts {
		vms := hosts[i].VMs
		if len(vms) >= 3 && r.IntN(4) == 0 {
			vms[1].With = vms[2].Name
		}
		if len(vms) > 0 && r.IntN(4) == 0 {
			other := pick(r, hosts...)
			if other.Zone != "" && r.IntN(2) == 0 {
				other.Name = "zone:" + other.Zone
			}
			pick(r, &vms[0], &vms[len(vms)-1]).OnHosts = []string{hosts[i].Name, other.Name}
		}
	}
	for i := 0; i < 2 && hosts[i].Zone != ""; i++ { // the first two are in different zones
		if vms := hosts[i].VMs; len(vms) > 3 {
			vms[3].Apart = "zones:etcd"
		}
	}
	members := pick(r, 0, 2, 2, 3)
	for _, i := range r.Perm(len(hosts))[:min(members, len(hosts))] {
		if vms := hosts[i].VMs; len(vms) > 0 {
			vms[0].Apart = "group:db"
		}
	}
}

// drawStorage gives each host a pool with little or much free space. On every second site, one host gets more
// local disks and shut-off VMs, and the returned step moves those too. On the others it cancels a migration.
func drawStorage(r *rand.Rand, hosts []HostSpec) Step {
	chosen := &hosts[r.IntN(len(hosts))]
	step := Step{Do: pick(r, DrainAll, DrainCancelled), Host: chosen.Name}
	if step.Do == DrainAll {
		for i := range 1 + r.IntN(3) {
			name := fmt.Sprint(chosen.Name, "-off", i)
			chosen.VMs = append(chosen.VMs, VMSpec{Name: name, VCPUs: 2, GiB: pick(r, 4., 8, 16), IsOff: true})
		}
		for i := range chosen.VMs {
			chosen.VMs[i].HasLocalDisk = r.IntN(2) == 0
		}
	}
	for i := range hosts {
		hosts[i].PoolGiB = pick(r, 20., 40, 80, 300)
		for _, vm := range hosts[i].VMs {
			hosts[i].PoolGiB += vm.DiskGiB()
		}
	}
	return step
}

func drawStep(r *rand.Rand, hosts []HostSpec, number int) Step {
	order := r.Perm(len(hosts))
	step := Step{Do: pick(r, Drain, DrainForced, DrainTwo, DrainSeries, DrainLater, DrainFailing, Place, StopAgent), Host: hosts[order[0]].Name}
	switch step.Do {
	case DrainTwo, DrainSeries:
		step.Other = hosts[order[1]].Name
	case Place:
		step.Count = pick(r, 1, 2, 3)
		step.VM = VMSpec{Name: fmt.Sprint("new", number), VCPUs: 2, GiB: pick(r, 4., 8, 16), Cores: 0.3, NeedsNewCPU: r.IntN(3) == 0,
			Apart: pick(r, "", "", "group:db", "group:web", "zones:etcd")}
	}
	return step
}
