package packing

import (
	"cmp"
	"slices"
	"time"

	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/risk"
	"headroom/predict"
	"headroom/predict/longterm"
)

// Window is what to expect on the hosts that get VMs, while the drained one is away.
type Window struct {
	From time.Time
	// Contention is what the VMs add.
	Contention planner.CoreSeconds
	PeakShare  float64 // of the fullest host
	Resource   string  // of PeakShare; empty if that is 0
	// Older has the CPU peaks of earlier weeks at that time. The other figures allow for the usual demand of each hour.
	Older longterm.OlderPeaks
}

// Destination is the ordinary memory of a host after it has got VMs.
type Destination struct {
	Name        string
	MemoryShare float64 // of what VMs may have
	FreeMemory  planner.MiB
	// Report is that of the host before the drain, and Sums its memory afterwards.
	Report *HostReport
	Sums   MemorySums
	// InflatesBalloons is true if the guests would use so much that their manager takes memory from some.
	InflatesBalloons bool
}

// listDestinations puts the fullest first.
func (p *packing) listDestinations() (out []Destination) {
	for _, h := range p.changed {
		out = append(out, p.describeDestination(h))
	}
	slices.SortFunc(out, func(a, b Destination) int {
		return cmp.Or(cmp.Compare(b.MemoryShare, a.MemoryShare), cmp.Compare(a.Name, b.Name))
	})
	return out
}

func (p *packing) describeDestination(h *host) Destination {
	free := h.memoryLeft(0)
	if free < 0 {
		free = h.findMostFree()
	}
	out := Destination{Name: h.Name, MemoryShare: float64(1 - free/max(1, h.Memory)), FreeMemory: max(0, free), Report: h.HostReport, Sums: h.SumMemory()}

	hasBalloons := slices.ContainsFunc(h.VMs, func(vm VM) bool { return vm.HasAutoBalloon })
	for _, u := range p.units {
		for i := 0; p.to[u] == h.HostReport && i < len(u.vms); i++ {
			out.Sums.addVM(u.vms[i])
			hasBalloons = hasBalloons || u.vms[i].HasAutoBalloon
		}
	}

	exceeds := func(level planner.MiB) bool { return level > 0 && out.Sums.Used > level }
	out.InflatesBalloons = exceeds(h.BalloonLimit) || hasBalloons && exceeds(h.BalloonTarget)
	return out
}

// findBalloonLoss returns the cores' worth of time that guests lose because more VMs take a host beyond its BalloonLimit.
func (p *packing) findBalloonLoss(h *host) float64 {
	if h.BalloonLimit < 1 {
		return 0
	}
	beyond := p.describeDestination(h).Sums.Used - max(h.BalloonLimit, h.SumMemory().Used)
	return float64(max(0, beyond)/h.BalloonLimit) * h.load.Limits[units.CPU]
}

// findBusiest returns the resource of which a host that gets VMs needs the largest share in some steps.
func (p *packing) findBusiest(first, steps int) (resource string) {
	var shares risk.Limits
	for _, h := range p.changed {
		expected := p.expectLoad(h)
		for b := range expected.Bounds() {
			load := b.LoadOf(&expected.Demand)
			for step := first; step < first+steps; step++ {
				shares[b.Resource] = max(shares[b.Resource], comingDemand(&load, step)/b.Limit)
			}
		}
	}
	if most := slices.Max(shares[:]); most > 0 {
		return units.Resource(slices.Index(shares[:], most)).String()
	}
	return ""
}

const stepsOfFar = int(predict.NextDayStep / risk.HistoryStep)

// comingDemand is the demand in the step-th five minutes from now: that of a week ago, or the
// forecast if that is higher.
func comingDemand(s *risk.Series, step int) float64 {
	if len(s.Ahead) == 0 {
		return 0
	}
	v := s.History[step]
	if far := step / stepsOfFar; far < risk.FarSteps {
		v = max(v, s.Ahead[risk.FirstFar+far])
	}
	if step == 0 {
		v = max(v, s.Ahead[risk.Present], s.Ahead[risk.Near])
	}
	return float64(v)
}

// comingLoad returns what a host lacks in each such step, in cores, and how full it is.
func comingLoad(h *risk.Host) (lacks, shares [risk.HistorySteps]float64) {
	for b := range h.Bounds() {
		load := b.LoadOf(&h.Demand)
		for step := range risk.HistorySteps {
			share := comingDemand(&load, step) / b.Limit
			lacks[step] += max(0, share-1) * h.Limits[units.CPU]
			shares[step] = max(shares[step], share)
		}
	}
	return lacks, shares
}

// calmerBy is how much lower the peak of a later time must be, so that it is worth the wait.
const calmerBy = 0.05

// findWindows returns the time that begins after a delay, and the best one.
func (p *packing) findWindows(delay, lasts time.Duration) (asked, best Window) {
	var lacks, shares [risk.HistorySteps]float64
	for _, before := range p.Cluster.hosts {
		after := p.changed[before.HostReport]
		if after == nil {
			continue
		}
		lacksBefore, _ := comingLoad(p.expectLoad(before))
		lacksAfter, sharesAfter := comingLoad(p.expectLoad(after))
		balloonLoss := p.findBalloonLoss(after)
		for step := range risk.HistorySteps {
			lacks[step] += lacksAfter[step] - lacksBefore[step] + balloonLoss
			shares[step] = max(shares[step], sharesAfter[step])
		}
	}
	_, steps := stepsBetween(p.now, p.now, p.now.Add(max(lasts, risk.HistoryStep)), risk.HistoryStep, risk.HistorySteps)
	for first := 0; first+steps <= risk.HistorySteps; first++ {
		w := Window{From: p.now.Add(time.Duration(first) * risk.HistoryStep), PeakShare: slices.Max(shares[first : first+steps])}
		for _, lack := range lacks[first : first+steps] {
			w.Contention += planner.CoreSeconds(lack * risk.HistoryStep.Seconds())
		}
		if first == 0 {
			best = w
		}
		if first <= int(delay/risk.HistoryStep) { // beyond the week its last time stands for it
			asked = w
		}
		if gain := best.Contention - w.Contention; gain > p.policy.Price() || gain >= 0 && w.PeakShare < best.PeakShare-calmerBy {
			best = w
		}
	}
	for _, w := range []*Window{&asked, &best} {
		w.Resource = p.findBusiest(max(0, int(w.From.Sub(p.now)/risk.HistoryStep)), steps)
		w.Older = p.expectDuring(w.From, max(lasts, risk.HistoryStep))
	}
	asked.From = p.now.Add(delay)
	return asked, best
}
