package main

import "math/rand/v2"

const (
	hostCores = 16
	hostCount = 4
	today     = 20_000 * day // midnight before all scenarios
	begins    = today + hour // of all scenarios on a crowded cluster
)

// steadyVMs returns the VMs that crowded clusters are made of. The first one needs nearly
// nothing.
func steadyVMs() []vmSpec {
	const count = 24
	vms := []vmSpec{{demand: steady(0.3, 1)}}
	for i := range count {
		vms = append(vms, vmSpec{demand: steady(1.7+0.5*float64(i)/count, uint64(i+2))})
	}
	return vms
}

// crowdedCluster returns a cluster of some of the VMs. They need three quarters of the first
// host, and the others have room for any VM. VM 0 is the one that needs nearly nothing, so that
// a scenario can add what happens to it.
func crowdedCluster(seed uint64, vms []vmSpec) scenario {
	s := scenario{link: 10, seed: seed, begin: begins, vms: vms[:1:1]}
	rng := rand.New(rand.NewPCG(seed, 0xc207))
	for i, v := range rng.Perm(len(vms) - 1)[:6+3*(hostCount-1)] {
		s.vms = append(s.vms, vms[v+1])
		s.vms[i+1].host = max(0, i/3-1) // six on the first host, three on each other one
	}
	for i := range s.vms {
		s.vms[i].memory = float64(4 * (1 + rng.IntN(4)))
	}
	return s
}

// addDemand adds demands to that of a VM.
func (s *scenario) addDemand(vm int, more ...demand) {
	s.vms[vm].demand = s.vms[vm].demand.plus(more...)
}

// setMemory gives every VM the same memory, in GiB.
func (s *scenario) setMemory(size float64) {
	for i := range s.vms {
		s.vms[i].memory = size
	}
}

// nightlyTrial is a night in which a job of 6 cores starts, up to ten minutes earlier or later
// than on average. The first host then lacks about 2 cores.
func nightlyTrial(seed uint64, vms []vmSpec) (s scenario, job window) {
	s = crowdedCluster(seed, vms)
	rng := rand.New(rand.NewPCG(seed, 0x2167))
	j := dailyJob{cores: 6, start: 2*hour + rng.Int64N(2*hour), varies: 10 * minute, lasts: 40*minute + rng.Int64N(30*minute), seed: seed}
	s.addDemand(0, j.demand)
	s.vms[0].history = nil // it is another one with the job
	job = j.on(today / day)
	s.end = job.to + 10*minute
	return s, job
}

// addBurst adds a burst of 45 s, in which one VM of the first host needs 6 to 7 cores more. In
// every fourth trial two VMs share it. If it is known, they had one like it some minutes before the
// scenario begins.
func (s *scenario) addBurst(trial int, known bool) {
	rng := rand.New(rand.NewPCG(uint64(trial), 0xb0257))
	at, cores := s.begin+2*minute+rng.Int64N(2*minute), 6+rng.Float64()
	burst := []window{{at, at + burstLength}}
	s.bursts = []window{burst[0]}
	if earlier := s.begin - 10*minute - rng.Int64N(10*minute); known {
		burst = append(burst, window{earlier, earlier + burstLength})
	}
	if trial%4 == 0 {
		cores /= 2
		s.addDemand(1, during(cores, burst...))
	}
	s.addDemand(0, during(cores, burst...))
}

// overloadAt is when the overload begins. It takes a minute to rise, and stays.
const overloadAt = begins + 5*minute

func (s *scenario) addOverload() { s.addDemand(0, rise(6, window{overloadAt, overloadAt + minute})) }

// mixedDay is a whole day on a cluster that is well used. Each VM follows the time of day, and
// in addition has a daily job, bursts, or bursts together with other VMs. At noon, one VM begins
// to need more and goes on. Spread evenly, all demand would fit at any time.
func mixedDay(seed uint64) scenario {
	s := scenario{link: 10, seed: seed, begin: today, end: today + day}
	rng := rand.New(rand.NewPCG(seed, 0xda7))
	for i := range 8 * hostCount {
		d := dayCurve(0.6+0.8*rng.Float64(), rng.Uint64())
		switch i % 4 {
		case 0:
			d = d.plus(dailyJob{cores: 4, start: rng.Int64N(day), varies: 10 * minute, lasts: 20*minute + rng.Int64N(hour), seed: rng.Uint64()}.demand)
		case 1:
			d = d.plus(bursts(3, 2*hour, rng.Uint64()))
		case 2:
			d = d.plus(bursts(2, 3*hour, seed))
		}
		s.vms = append(s.vms, vmSpec{memory: float64(4 * (1 + rng.IntN(4))), host: rng.IntN(hostCount), demand: d})
	}
	const noon = today + 12*hour
	s.addDemand(3, rise(4, window{noon, noon + 10*minute}))
	return s
}
