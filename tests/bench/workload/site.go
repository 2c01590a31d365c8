package workload

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"headroom/planner/simulate"
)

// The limits of the recorded VMs that are used, and the speed of a core.
const (
	MaxVCPUs  = 8
	MaxMemory = 32 * gib
	CoreMIPS  = 1000
)

// MinLostShare of its demand is what a contended site loses if no VM migrates.
const MinLostShare = 0.005

const (
	gib = 1024 // MiB
	// The speeds of the links are in MiB/s. The first is that of package sites.
	fastLinkSpeed = 1.1e9 / (1 << 20)
	slowLinkSpeed = fastLinkSpeed / 10
	// slowDirtyShare is the share of its memory that a large VM changes in a second.
	slowDirtyShare = 0.0003
	localDisk      = 100 * gib

	maxSeeds = 2000
	// minMemoryGap between two hosts of the ordinary site gives the agents something to advise.
	minMemoryGap = 0.15
)

// Site is a recipe with its hosts, VMs and first placement. The steps of the setup begin a week before the replay.
type Site struct {
	Recipe
	simulate.Setup
	Hardware Hardware
	Seed     uint64
	// Demand has the cores that each VM needs in each second of the replay.
	Demand [][]float32
}

// Draw returns the site of the first seed that suits the role. No balancer has a part in that choice.
func Draw(r Recipe, trace simulate.Setup) (*Site, error) {
	if trace.Steps <= r.Day*DaySteps+r.countSteps() {
		return nil, fmt.Errorf("%s has %d days, and more than %d are needed", r.Trace, trace.Steps/DaySteps, r.Day+1+r.moreDays)
	}
	recorded := r.cutVMs(trace.VMs)
	for seed := r.firstSeed; seed < r.firstSeed+maxSeeds; seed++ {
		setup := trace
		setup.Steps, setup.Warmup, setup.CoreMIPS = HistorySteps+r.countSteps()+1, HistorySteps, CoreMIPS
		setup.VMs = r.drawVMs(recorded, seed)
		if len(setup.VMs) <= r.hosts {
			return nil, fmt.Errorf("%s has only %d suitable VMs", r.Trace, len(setup.VMs))
		}
		setup.Hosts = r.sizeHosts(trace.Hosts[0], setup.VMs)
		if !r.acceptsSizes(&setup) {
			continue
		}
		placed, err := setup.PlaceRandomly(seed)
		if err != nil {
			continue // a large VM found no host
		}
		s := &Site{Recipe: r, Setup: placed, Hardware: FastLinks, Seed: seed}
		if r.Recurs() {
			s = s.WithHardware(SlowLinks)
		}
		s.drawDemand()
		if s.suitsRole() {
			return s, nil
		}
	}
	return nil, errors.New("no seed gives a site that is " + string(r.Role))
}

func (s Shape) acceptsSizes(setup *simulate.Setup) bool {
	smallest := setup.Hosts[0].PEs
	if s.Recurs() {
		return smallest >= recurringVCPUs
	}
	return s.cores == 0 || smallest == s.cores && len(setup.VMs) == s.maxVMs
}

func (s *Site) suitsRole() bool {
	if s.Role != Ordinary {
		return s.JudgeMigrations(nil).Lost >= MinLostShare*s.SumDemand()
	}
	shares := make([]float64, len(s.Hosts))
	for vm, host := range s.Start {
		shares[host] += s.VMs[vm].Memory / s.Hosts[host].Memory
	}
	return slices.Max(shares)-slices.Min(shares) >= minMemoryGap
}

// sizeHosts returns the hosts, the smallest first.
func (s Shape) sizeHosts(model simulate.Host, vms []simulate.VM) (hosts []simulate.Host) {
	totals, memory := make([]float64, s.countSteps()), 0.0
	for _, vm := range vms {
		memory += vm.Memory
		for step := range totals {
			totals[step] += float64(vm.Demand[HistorySteps+step]) * float64(vm.VCPUs)
		}
	}
	slices.Sort(totals)
	cores := totals[len(totals)*s.percentile/100] / s.cpuShare / float64(s.hosts)
	for i := range s.hosts {
		size := 1 + s.sizeRange*(float64(i)/float64(s.hosts-1)-0.5)
		hosts = append(hosts, simulate.Host{ID: fmt.Sprint("hv", i+1), PEs: max(1, int(math.Round(size*cores))),
			MIPS: CoreMIPS, Memory: s.sizeMemory(memory), Bandwidth: fastLinkSpeed, Power: model.Power})
	}
	return hosts
}

// sizeMemory returns the memory of each host, for VMs that have some memory together.
func (s Shape) sizeMemory(allocated float64) float64 {
	return gib * math.Ceil(allocated/s.memoryShare/float64(s.hosts)/gib)
}

// WithHardware returns a site with fast links as it would be on other hardware. Demand and placement stay the same.
func (s Site) WithHardware(hardware Hardware) *Site {
	if hardware == s.Hardware {
		return &s
	}
	s.Hardware, s.DirtyShare = hardware, slowDirtyShare
	s.VMs, s.Hosts = slices.Clone(s.VMs), slices.Clone(s.Hosts)
	allocated, total := make([]float64, len(s.Hosts)), 0.0
	for i := range s.VMs {
		vm := &s.VMs[i]
		vm.Memory = gib * min(64, max(16, 8*float64(vm.VCPUs)))
		if s.Recurs() { // such VMs all have the same vCPUs
			vm.Memory = math.Ldexp(16*gib, i%3)
		}
		if hardware == LocalDisks {
			vm.LocalDisk = localDisk
		}
		allocated[s.Start[i]] += vm.Memory
		total += vm.Memory
	}
	for i := range s.Hosts {
		s.Hosts[i].Memory = max(slices.Max(allocated), s.sizeMemory(total))
		s.Hosts[i].Bandwidth = slowLinkSpeed
	}
	return &s
}

// WithOtherPlacement returns the site with the n-th other random placement that suits its role. The 0th is its own.
func (s Site) WithOtherPlacement(n int) (*Site, error) {
	if n == 0 {
		return &s, nil
	}
	random := rand.New(rand.NewPCG(s.Seed, uint64(n)))
	for range maxSeeds {
		placed, err := s.PlaceRandomly(random.Uint64())
		if err != nil {
			continue // a large VM found no host
		}
		s.Setup = placed
		if s.suitsRole() {
			return &s, nil
		}
	}
	return nil, fmt.Errorf("no other placement of %s is %s", s.Recipe.Name, s.Role)
}

// WithPlacement returns the site with given hosts for its VMs at the start.
func (s Site) WithPlacement(hosts []int) *Site {
	s.Start = hosts
	return &s
}

// DirtyRate returns how many MiB of its memory a VM changes in a second.
func (s *Site) DirtyRate(vm int) float64 { return s.DirtyShare * s.VMs[vm].Memory }

// CopySeconds returns for how long a migration copies the disk of a VM, and then its memory.
func (s *Site) CopySeconds(vm int) (disk, memory float64) {
	speed := s.Hosts[0].Bandwidth
	return s.VMs[vm].LocalDisk / speed, s.VMs[vm].Memory / (speed - s.DirtyRate(vm))
}

// Describe returns the cells of the site in a table: trace, day, seed, VMs, hosts, mean load and bursts.
func (s *Site) Describe() string {
	cores := fmt.Sprint(s.Hosts[0].PEs)
	if largest := s.Hosts[len(s.Hosts)-1].PEs; largest > s.Hosts[0].PEs {
		cores += fmt.Sprint(" to ", largest)
	}
	load := s.SumDemand() / s.CountCores() / float64(s.CountSeconds()-s.SettleSeconds())
	return fmt.Sprintf("%s | %d | %d | %d | %d × %s, %.0f | %.0f | × %g", s.Trace, s.Day, s.Seed,
		len(s.VMs), len(s.Hosts), cores, s.Hosts[0].Memory/gib, 100*load, s.Burst)
}
