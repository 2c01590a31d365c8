package sites

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"headroom/agent/config"
)

// The VMs of PlayRelief take half of their host's cores at first, and then 130 %.
const (
	reliefCoresPerVM = 0.64
	calmCores        = 0.32
	risenCores       = 0.83
	reliefGiB        = 4
	reliefLinkSpeed  = 2.5 * linkSpeed
	// reliefTimeout ends a scenario in which the agents do not help.
	reliefTimeout = 10 * time.Minute
)

// ReliefSize is how many hosts are overloaded, and how many VMs each has.
type ReliefSize struct{ Sources, VMs int }

// Relief is the result of PlayRelief.
type Relief struct {
	// Seconds is the time from the rise until no host is overloaded. LinkSeconds is what one link needs for the memory
	// of the fewest VMs that achieve that.
	Seconds, LinkSeconds float64
	LostCoreSeconds      float64
	// Migrations include those of the half minute after the relief. StrayMoves have gone to another of the sources.
	Migrations, StrayMoves int
	IsRelieved             bool
}

// PlayRelief overloads some hosts of an empty site at the same moment, on links of 25 Gbit/s. One source has two empty
// peers. Several share one, which has capacity for all the excess. The seed shifts the agents' rounds and the rise.
func (s *Site) PlayRelief(seed uint64, size ReliefSize) Relief {
	random := rand.New(rand.NewPCG(seed, 1))
	rise := time.Now().Add(time.Duration(150+random.IntN(30)) * time.Second)
	s.addReliefHosts(random, size, rise)
	time.Sleep(time.Until(rise))

	isOverloaded := func(h *Host) bool { return risenCores*float64(len(h.ListVMs())) > h.Cores }
	excess := float64(size.Sources) * math.Ceil(float64(size.VMs)*(1-reliefCoresPerVM/risenCores))
	result := Relief{LinkSeconds: excess * reliefGiB * (1 << 30) / reliefLinkSpeed}
	for !result.IsRelieved && time.Since(rise) < reliefTimeout {
		time.Sleep(time.Second)
		result.IsRelieved = !slices.ContainsFunc(s.Hosts, isOverloaded)
	}
	result.Seconds = time.Since(rise).Seconds()

	time.Sleep(30 * time.Second)
	for _, m := range s.ListSuccessfulMigrations() {
		result.Migrations++
		if !strings.HasPrefix(m.To, "free") {
			result.StrayMoves++
		}
	}
	for name := range s.vms {
		_, _, lost, _ := s.World.Work(name)
		result.LostCoreSeconds += lost
	}
	return result
}

func (s *Site) addReliefHosts(random *rand.Rand, size ReliefSize, rise time.Time) {
	s.World.BytesPerSecond = reliefLinkSpeed
	s.Config.Planner.Bandwidth = reliefLinkSpeed // simulated hosts have no port to read it from
	cores := math.Round(reliefCoresPerVM * float64(size.VMs))
	memory := 12 * cores
	for i := range size.Sources {
		calmFor := time.Until(rise)
		demand := func(age time.Duration) float64 {
			if age < calmFor {
				return calmCores
			}
			return risenCores
		}
		vms := repeatVM(fmt.Sprint("vm", i+1), size.VMs, VMSpec{VCPUs: 2, GiB: reliefGiB, Demand: demand})
		s.AddHost(HostSpec{Name: fmt.Sprint("hv", i+1), Cores: cores, GiB: memory, VMs: vms})
		time.Sleep(time.Duration(100+random.IntN(5000)) * time.Millisecond)
	}
	scale := float64(size.Sources)
	s.AddHost(HostSpec{Name: "free1", Cores: scale * cores, GiB: max(1, scale/2) * memory})
	if size.Sources == 1 {
		s.AddHost(HostSpec{Name: "free2", Cores: cores, GiB: memory})
	}
}

// repeatVM returns equal VMs with numbered names.
func repeatVM(prefix string, count int, like VMSpec) (vms []VMSpec) {
	for i := range count {
		like.Name = fmt.Sprintf("%s-%03d", prefix, i)
		vms = append(vms, like)
	}
	return vms
}

// PlayYoungOverload adds a host with up to twelve servers to an empty site, beside an empty host. Runners that live for
// 100 s then keep it at 140 %. It returns the time from the beginning of the overload until the first migration starts.
func (s *Site) PlayYoungOverload(seed uint64, servers int) (seconds float64, hasMigrated bool) {
	const serverCores, runners = 2.5, 10
	s.Config.Forecast.BootTime = config.Default().Forecast.BootTime
	cores := 4 * float64(servers)
	load := serverCores * float64(servers)
	runnerCores := (1.4*cores - load) / runners
	busy := s.AddHost(HostSpec{Name: "hv1", Cores: cores, GiB: 512, VMs: repeatVM("db", servers, VMSpec{VCPUs: 4, GiB: 4, Cores: serverCores})})
	s.AddHost(HostSpec{Name: "hv2", Cores: cores, GiB: 512})
	s.WarmUp()
	time.Sleep(time.Duration(10 * hashToShare(seed, 0) * float64(time.Second)))

	const startEvery = 10 * time.Second
	overloadedAt := time.Now().Add(time.Duration((cores-load)/runnerCores) * startEvery)
	for i := 0; time.Since(overloadedAt) < reliefTimeout; i++ {
		busy.AddVM(VMSpec{Name: fmt.Sprint("ci-", i), VCPUs: 4, GiB: 2, Cores: runnerCores})
		if i >= runners {
			s.DestroyVM(fmt.Sprint("ci-", i-runners))
		}
		time.Sleep(startEvery)
		if done := s.ListSuccessfulMigrations(); len(done) > 0 {
			return done[0].Started.Sub(overloadedAt).Seconds(), true
		}
	}
	return reliefTimeout.Seconds(), false
}
