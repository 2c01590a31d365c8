// Package workload draws sites from recorded demand, and scores migrations against their true demand. The benchmarks
// of the planner and of whole agents share it, so both play the same sites before the same judge. Begin at [Draw].
package workload

import (
	"fmt"
	"slices"
)

// Role is what a site is used for.
type Role string

// The roles.
const (
	Tuning     Role = "contended, used for tuning"
	HeldOut    Role = "contended, held out"
	Small      Role = "contended, with small hosts"
	Overloaded Role = "overloaded as a whole"
	Ordinary   Role = "ordinary"
)

// Hardware says how long the migrations of a site take.
type Hardware string

// The kinds of hardware.
const (
	FastLinks  Hardware = "fast"  // 10 Gbit/s, and the recorded memory
	SlowLinks  Hardware = "slow"  // 1 Gbit/s, and VMs of 16 to 64 GiB
	LocalDisks Hardware = "disks" // the same, and a disk of 100 GiB migrates with each VM
)

// Shape says which VMs a site has, and how large its hosts are.
type Shape struct {
	hosts, maxVMs int
	// scale multiplies the recorded demand. Below 1, even the busiest VMs have vCPUs left for bursts.
	scale float32
	// minPeak leaves out the VMs that never need so many cores during the replay.
	minPeak float64
	// Burst is how many times its calm demand a VM needs in a burst.
	Burst float64
	// The given percentile of the replay's total demand is cpuShare of all cores.
	percentile int
	cpuShare   float64
	// memoryShare is the allocated share of all memory.
	memoryShare float64
	// cores leaves out the seeds that give hosts of another size, or fewer than maxVMs; 0: none is left out.
	cores int
	// recurringVMs of maxVMs have a demand that repeats after periodDays. The others then have none that does.
	recurringVMs, periodDays int
	// moreDays follow the first day of the replay.
	moreDays int
	// sizeRange is the share of the mean by which the largest host has more cores than the smallest.
	sizeRange float64
}

var (
	fourHosts  = Shape{hosts: 4, maxVMs: 24, scale: 1, minPeak: 0.8, Burst: 3, percentile: 99, cpuShare: 0.8, memoryShare: 0.6}
	threeHosts = Shape{hosts: 3, maxVMs: 24, scale: 0.5, minPeak: 0.3, Burst: 2, percentile: 99, cpuShare: 0.75, memoryShare: 0.6}
	smallHosts = Shape{hosts: 4, maxVMs: 24, scale: 1, minPeak: 0.1, Burst: 3, percentile: 99, cpuShare: 0.8, memoryShare: 0.6, cores: 10}
	tooSmall   = Shape{hosts: 3, maxVMs: 24, scale: 0.5, minPeak: 0.3, Burst: 2, percentile: 50, cpuShare: 1.1, memoryShare: 0.6}
	mostlyIdle = Shape{hosts: 3, maxVMs: 30, scale: 1, Burst: 3, percentile: 99, cpuShare: 0.3, memoryShare: 0.7}

	// The bursts of so many VMs cancel out. With the spare cores of the other shapes, any balanced placement would lose nothing.
	twoDense   = Shape{hosts: 2, maxVMs: 80, scale: 1, Burst: 3, percentile: 99, cpuShare: 0.95, memoryShare: 0.4}
	threeDense = Shape{hosts: 3, maxVMs: 120, scale: 1, Burst: 3, percentile: 99, cpuShare: 0.95, memoryShare: 0.6}

	daily = Shape{hosts: 4, maxVMs: 24, scale: 1, minPeak: 0.8, Burst: 1.5, percentile: 99, cpuShare: 0.8, memoryShare: 0.6,
		recurringVMs: 24, periodDays: 1, moreDays: 2}
	weekly = Shape{hosts: 4, maxVMs: 24, scale: 1, minPeak: 0.8, Burst: 1.5, percentile: 99, cpuShare: 0.8, memoryShare: 0.6,
		recurringVMs: 24, periodDays: 7, moreDays: 2}
	mixed = Shape{hosts: 4, maxVMs: 24, scale: 1, minPeak: 0.8, Burst: 1.5, percentile: 99, cpuShare: 0.8, memoryShare: 0.6,
		recurringVMs: 12, periodDays: 1, moreDays: 2, sizeRange: 0.4}
)

// Recipe describes a site. It has fast links, unless some of its VMs recur.
type Recipe struct {
	Name  string
	Role  Role
	Trace string
	Day   int // of the trace, from 0
	// firstSeed is the first that is tried.
	firstSeed uint64
	Shape
}

// The traces. July has a gap on days 15 and 16.
const (
	august      = "rnd-2013-8"
	fastStorage = "fastStorage-2013-8"
	july        = "rnd-2013-7-150"
)

// recipes are fixed: do not change one because of its result, and do not tune on those that are held out.
// A held-out site that is studied becomes a tuning site, as held-out-1 became tuning-4. Its replacement has the same
// trace and shape, on the first day after the latest held-out one for which a site can be drawn.
var recipes = []Recipe{
	{"tuning-1", Tuning, august, 12, 1, threeHosts},
	{"tuning-2", Tuning, august, 20, 1, fourHosts},
	{"tuning-3", Tuning, fastStorage, 14, 1, threeHosts},
	{"tuning-4", Tuning, july, 10, 1, fourHosts},
	{"small-1", Small, august, 14, 1, smallHosts},
	{"small-2", Small, july, 11, 1, smallHosts},
	{"held-out-2", HeldOut, july, 14, 1, threeHosts},
	{"held-out-3", HeldOut, july, 24, 1, fourHosts},
	{"held-out-4", HeldOut, july, 25, 1, fourHosts},
	{"held-out-5", HeldOut, july, 26, 1, threeHosts},
	{"held-out-6", HeldOut, july, 27, 1, smallHosts},
	{"held-out-7", HeldOut, july, 12, 1, smallHosts},
	{"overloaded", Overloaded, august, 12, 1, tooSmall},
	{"ordinary", Ordinary, august, 12, 1, mostlyIdle},
	{"dense-1", Tuning, august, 20, 1, twoDense},
	{"dense-2", HeldOut, july, 25, 1, threeDense},

	{"recurring-1", Tuning, august, 8, 100, daily},
	{"recurring-2", Tuning, august, 12, 200, daily},
	{"recurring-3", Tuning, august, 17, 300, daily},
	{"recurring-4", Tuning, august, 22, 400, daily},
	{"recurring-5", Tuning, august, 15, 500, weekly},
	{"recurring-6", HeldOut, july, 7, 600, daily},
	{"recurring-7", HeldOut, july, 9, 700, daily},
	{"recurring-8", HeldOut, july, 11, 800, daily},
	{"recurring-9", HeldOut, july, 24, 900, daily},
	{"recurring-10", HeldOut, july, 26, 1000, weekly},

	{"mixed-1", Tuning, august, 9, 100, mixed},
	{"mixed-2", Tuning, august, 13, 200, mixed},
	{"mixed-3", Tuning, august, 18, 300, mixed},
	{"mixed-4", Tuning, august, 21, 400, mixed},
	{"mixed-5", Tuning, august, 25, 500, mixed},
	{"mixed-6", HeldOut, july, 7, 600, mixed},
	{"mixed-7", HeldOut, july, 9, 700, mixed},
	{"mixed-8", HeldOut, july, 11, 800, mixed},
	{"mixed-9", HeldOut, july, 24, 900, mixed},
	{"mixed-10", HeldOut, july, 26, 1000, mixed},
}

// FindRecipes returns the recipes of some names. It panics if there is no such recipe.
func FindRecipes(names ...string) (found []Recipe) {
	for _, name := range names {
		i := slices.IndexFunc(recipes, func(r Recipe) bool { return r.Name == name })
		if i < 0 {
			panic(fmt.Sprintf("no recipe is named %q", name))
		}
		found = append(found, recipes[i])
	}
	return found
}

// Recurs reports whether some VMs were chosen because their demand repeats.
func (s Shape) Recurs() bool { return s.recurringVMs > 0 }

// countSteps returns the length of the replay.
func (s Shape) countSteps() int { return (1 + s.moreDays) * DaySteps }
