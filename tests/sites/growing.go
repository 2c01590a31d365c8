package sites

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"headroom/agent/api"
)

// This file has sites with weeks of history and a known future, against which a runway is judged.

// DaySteps is the number of five-minute steps in a day.
const DaySteps = 288

// Growing is a site whose agents start after HistoryDays. Days and steps count from the beginning of its history.
type Growing struct {
	Hosts       []HostSpec // without their VMs
	VMs         []GrowingVM
	HistoryDays int
	// EndDay is the first on which N+1 is truly lost; 0: there is none within a year.
	EndDay  int
	Records Records
}

// GrowingVM runs from StartDay on, but for the days on which it is Off.
type GrowingVM struct {
	Host, StartDay, VCPUs int
	GiB                   float64
	Cores                 func(step int) float64
	Off                   Days

	peak float64 // cores, on a day of level 1
}

func (vm *GrowingVM) runsOn(day int) bool { return day >= vm.StartDay && !vm.Off.contains(day) }

const (
	growingHistory = 30
	// A site with slow growth has slowHistory days.
	slowHistory = 180
	growingDays = growingHistory + api.RunwayDays
)

// DrawGrowing returns a site that loses N+1 in 10 to 300 days. With an even seed VMs are added at random, and otherwise
// the demand of all VMs rises. Unless it grows, it only has the noise. A third of the sites grows slowly.
func DrawGrowing(seed uint64, grows bool) Growing {
	r := rand.New(rand.NewPCG(seed, 84))
	for {
		vmsPerDay, risePerDay := drawRates(r, seed, grows)
		isSlow := seed%6 >= 4
		if isSlow {
			vmsPerDay, risePerDay = drawSlowRates(r, seed, grows)
		}
		g := drawGrowth(r, vmsPerDay, risePerDay, isSlow)
		if left := g.EndDay - g.HistoryDays; grows && left >= 10 && left <= 300 || !grows && g.EndDay == 0 {
			return g
		}
	}
}

func drawRates(r *rand.Rand, seed uint64, grows bool) (vmsPerDay, risePerDay float64) {
	switch {
	case grows && seed%2 == 0:
		vmsPerDay = 0.25 + 0.5*r.Float64()
	case grows:
		risePerDay = 0.004 + 0.012*r.Float64()
	}
	return vmsPerDay, risePerDay
}

// drawSlowRates adds 2 to 8 % a month to about twenty VMs, which is what recorded demand does.
func drawSlowRates(r *rand.Rand, seed uint64, grows bool) (vmsPerDay, risePerDay float64) {
	perDay := (0.02 + 0.06*r.Float64()) / 30
	switch {
	case grows && seed%2 == 0:
		vmsPerDay = 20 * perDay
	case grows:
		risePerDay = perDay
	}
	return vmsPerDay, risePerDay
}

// drawGrowingVM returns a VM whose demand follows the levels of the days, and is multiplied by a scale.
func drawGrowingVM(r *rand.Rand, levels []float64, startDay int, scale float64) GrowingVM {
	peak, noise := scale*(0.6+1.6*r.Float64()), r.Uint64()
	vm := GrowingVM{StartDay: startDay, VCPUs: 8, GiB: pick(r, 4., 8, 8, 16, 16, 24), peak: peak}
	vm.Cores = func(step int) float64 {
		ofDay := 0.65 - 0.35*math.Cos(2*math.Pi*float64(step)/DaySteps)
		return peak * levels[step/DaySteps] * ofDay * (0.9 + 0.2*hashToShare(noise, uint64(step)))
	}
	return vm
}

func drawGrowth(r *rand.Rand, vmsPerDay, risePerDay float64, isSlow bool) Growing {
	g := Growing{HistoryDays: growingHistory}
	for i := range 3 + r.IntN(2) {
		g.Hosts = append(g.Hosts, HostSpec{Name: fmt.Sprint("hv", i+1), Cores: pick(r, 24., 32), GiB: pick(r, 256., 256, 384)})
	}
	if isSlow {
		g.HistoryDays = slowHistory
		for i := range g.Hosts {
			g.Hosts[i].GiB /= 2
		}
	}
	levels := drawDailyLevels(r, risePerDay)
	addVM := func(day int) {
		scale := 1.0
		if vmsPerDay > 0 {
			scale = 0.25
		}
		vm := drawGrowingVM(r, levels, day, scale)
		vm.Host = g.findEmptiest(day)
		g.VMs = append(g.VMs, vm)
	}
	for range (4 + r.IntN(3)) * len(g.Hosts) {
		addVM(0)
	}
	nextStart := r.ExpFloat64() / vmsPerDay
	for day := 1; day < growingDays && g.EndDay == 0; day++ {
		for ; nextStart < float64(day); nextStart += r.ExpFloat64() / vmsPerDay {
			addVM(day)
		}
		g.EndDay = g.findEndDay(levels, day, day+1)
	}
	return g
}

// drawDailyLevels has quiet weekends, and noise of about 4 % that is correlated from day to day.
func drawDailyLevels(r *rand.Rand, risePerDay float64) (levels []float64) {
	noise, firstWeekday := 0.0, r.IntN(7)
	for day := range growingDays {
		noise = 0.5*noise + 0.035*r.NormFloat64()
		level := (1 + risePerDay*float64(day)) * (1 + noise)
		if (firstWeekday+day)%7 >= 5 {
			level *= 0.6
		}
		levels = append(levels, level)
	}
	return levels
}

func (g *Growing) listFreeGiB(day int) (free []float64) {
	for _, h := range g.Hosts {
		free = append(free, h.GiB)
	}
	for _, vm := range g.VMs {
		if vm.runsOn(day) {
			free[vm.Host] -= vm.GiB
		}
	}
	return free
}

func (g *Growing) findEmptiest(day int) int {
	free := g.listFreeGiB(day)
	return slices.Index(free, slices.Max(free))
}

// findEndDay returns the first day from first to end-1 without N+1; 0: there is none.
func (g *Growing) findEndDay(levels []float64, first, end int) int {
	for day := first; day < end; day++ {
		if !g.toleratesFailures(day, levels[day]) {
			return day
		}
	}
	return 0
}

// toleratesFailures packs the memory of a failed host's VMs, and the peaks of all VMs, onto the other hosts.
func (g *Growing) toleratesFailures(day int, level float64) bool {
	for lost := range g.Hosts {
		var cores, peaks, displaced []float64
		for _, h := range g.Hosts {
			cores = append(cores, h.Cores/level)
		}
		for _, vm := range g.VMs {
			if !vm.runsOn(day) {
				continue
			}
			peaks = append(peaks, vm.peak)
			if vm.Host == lost {
				displaced = append(displaced, vm.GiB)
			}
		}
		if !fitsLargestFirst(displaced, slices.Delete(g.listFreeGiB(day), lost, lost+1)) || !fitsLargestFirst(peaks, slices.Delete(cores, lost, lost+1)) {
			return false
		}
	}
	return true
}

func fitsLargestFirst(sizes, free []float64) bool {
	for _, size := range slices.Backward(slices.Sorted(slices.Values(sizes))) {
		i := slices.IndexFunc(free, func(left float64) bool { return left >= size })
		if i < 0 {
			return false
		}
		free[i] -= size
	}
	return true
}
