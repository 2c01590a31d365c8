package main

import (
	"cmp"
	"fmt"
	"math"
	"path/filepath"
	"slices"

	"headroom/cmd/headroom/traces"
	"headroom/planner/simulate"
)

// trace is a folder of recorded VMs.
type trace struct {
	folder string
	tuned  bool // the planner's constants were chosen on it, or tried
}

var allTraces = []trace{
	{"fastStorage-2013-8", true}, {"rnd-2013-7", true}, {"20110303", true},
	{"rnd-2013-8", true}, {"rnd-2013-7-150", false}, {"20110306", false}, {"GCD_VMs", false},
}

// set is a trace on certain hosts.
type set struct {
	simulate.Setup
	traffic bool // disks and networks have limits
	tight   bool // there is a fifth less of everything but memory
}

func (s *set) label() string {
	return map[bool]string{false: "cores", true: "traffic"}[s.traffic] + map[bool]string{false: "", true: ", tight"}[s.tight]
}

const (
	tightShare = 0.8
	// largestTraffic is the share of a roomy host's limit at which a VM's traffic is cut. With the
	// whole limit, all traffic of its neighbours would count as contention.
	largestTraffic = 0.6
	// dirtyShare is the share of its memory that a VM changes in a second.
	dirtyShare = 0.001
	daySteps   = 288
)

// readSets reads at most some days of a trace, and returns it on all kinds of hosts.
func readSets(dir, folder string, days int) ([]set, error) {
	s, err := traces.Read(filepath.Join(dir, folder), nil, 1)
	if err != nil {
		return nil, err
	}
	s.Name, s.Steps, s.SharedLinks, s.DirtyShare = folder, min(s.Steps, days*daySteps), true, dirtyShare
	for i := range s.VMs {
		v := &s.VMs[i]
		v.Demand, v.Resident = v.Demand[:s.Steps], nil // a copy sends all memory, not only what is active
		v.Disk, v.Network = cutTraffic(v.Disk, s.Steps, s.Hosts[0].Disk), cutTraffic(v.Network, s.Steps, s.Hosts[0].Network)
	}
	s.Hosts = withEqualCores(s.Hosts)
	cores := s
	cores.Hosts = slices.Clone(s.Hosts)
	for i := range cores.Hosts {
		cores.Hosts[i].Disk, cores.Hosts[i].Network = 0, 0
	}
	out := []set{{Setup: cores}, {Setup: shrinkCluster(cores, tightShare), tight: true}}
	if s.Hosts[0].Disk > 0 {
		out = append(out, set{Setup: s, traffic: true}, set{Setup: shrinkCluster(s, tightShare), traffic: true, tight: true})
	}
	return out, nil
}

func cutTraffic(x []float32, steps int, limit float64) []float32 {
	x = x[:min(steps, len(x))]
	for i := range x {
		x[i] = min(x[i], float32(largestTraffic*limit))
	}
	return x
}

// withEqualCores returns hosts with the same capacity and memory together, all with the fastest
// cores. Else a VM may be too fast for any core of its host, which no policy sees.
func withEqualCores(hosts []simulate.Host) []simulate.Host {
	fastest := slices.MaxFunc(hosts, func(a, b simulate.Host) int { return cmp.Compare(a.MIPS, b.MIPS) })
	sum := 0.0
	for _, h := range hosts {
		sum += h.MIPS
	}
	return repeatHost(fastest, int(math.Round(sum/fastest.MIPS)), len(hosts))
}

// repeatHost returns n hosts that have as much memory as a number of them had before.
func repeatHost(h simulate.Host, n, before int) []simulate.Host {
	h.Memory *= float64(before) / float64(n)
	out := slices.Repeat([]simulate.Host{h}, n)
	for i := range out {
		out[i].ID = fmt.Sprintf("host-%04d", i)
	}
	return out
}

// shrinkCluster returns a share of the hosts, with all the memory. A cluster of fewer than five
// hosts keeps them all, and each loses that share of its cores and limits.
func shrinkCluster(s simulate.Setup, share float64) simulate.Setup {
	h, n := s.Hosts[0], int(math.Round(share*float64(len(s.Hosts))))
	if len(s.Hosts) < 5 {
		n, h.PEs, h.Disk, h.Network = len(s.Hosts), int(math.Round(share*float64(h.PEs))), share*h.Disk, share*h.Network
	}
	s.Hosts = repeatHost(h, n, len(s.Hosts))
	return s
}

// placeRandomly returns a setup with the seed's placement. It draws again if
// a large VM finds no room.
func placeRandomly(s simulate.Setup, seed uint64) (placed simulate.Setup, err error) {
	for try := range uint64(100) {
		if placed, err = s.PlaceRandomly(seed + 1000*try); err == nil {
			break
		}
	}
	return placed, err
}
