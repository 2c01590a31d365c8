package sites

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
)

// This file judges a MemorySite by the simulator's memory, and by none of the agents' figures.

// FailoverVerdict is what `capacity` has said about N+1.
type FailoverVerdict string

// The verdicts.
const (
	FailoverOK            FailoverVerdict = "OK"
	FailoverWronglyOK     FailoverVerdict = "wrongly OK"
	FailoverAtMeasuredUse FailoverVerdict = "only at measured use"
	FailoverNotMet        FailoverVerdict = "not met"
)

// watchMemory notes the hosts' true memory each second.
func (p *memoryPlay) watchMemory() (stop func()) {
	done := make(chan struct{})
	go func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(time.Second):
				p.noteMemory()
			}
		}
	}()
	return func() { close(done) }
}

func (p *memoryPlay) noteMemory() {
	p.mu.Lock()
	defer p.mu.Unlock()

	allocated := map[string]float64{}
	for vm, host := range p.World.Layout() {
		allocated[host] += p.guests[vm].GiB
	}

	for i, h := range p.Hosts {
		p.hasExceeded = p.hasExceeded || allocated[h.Name] > p.spec.Hosts[i].findUsableGiB()
		lacks := p.World.Resources().Status(h.Name).Memory.SwapUsedMiB / gib
		if lacks > p.lacked[h.Name] {
			p.lacked[h.Name] = lacks
		}
	}
}

func (p *memoryPlay) hasOvercommitted() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.hasExceeded
}

func (m *MemorySite) isOvercommitted() bool {
	return slices.ContainsFunc(m.Hosts, func(h MemoryHost) bool {
		allocatedGiB, _ := h.sumGuests()
		return allocatedGiB > h.findUsableGiB()
	})
}

// listHomes returns the host on which each guest starts.
func (m *MemorySite) listHomes() map[string]string {
	homes := map[string]string{}
	for i, h := range m.Hosts {
		for _, g := range h.Guests {
			homes[g.Name] = fmt.Sprint("hv", i+1)
		}
	}
	return homes
}

func (p *memoryPlay) sumLostCPU() (sum float64) {
	for name := range p.guests {
		_, _, lost, _ := p.World.Work(name)
		sum += lost
	}
	return sum
}

func (p *memoryPlay) judgeFailover() FailoverVerdict {
	summary := Ask[api.Capacity](p.Hosts[0], "GET /capacity", nil).Summary()
	switch {
	case strings.Contains(summary, string(FailoverAtMeasuredUse)):
		return FailoverAtMeasuredUse
	case !strings.HasPrefix(summary, "N+1 OK"):
		return FailoverNotMet
	case slices.ContainsFunc(p.Hosts, p.cannotFailOver):
		return FailoverWronglyOK
	}
	return FailoverOK
}

// cannotFailOver reports whether the guests of a host cannot boot at full size in the memory that is free elsewhere.
func (p *memoryPlay) cannotFailOver(lost *Host) bool {
	var sizes, free []float64
	for _, vm := range lost.ListVMs() {
		sizes = append(sizes, vm.GiB)
	}
	for _, h := range p.Hosts {
		if h != lost {
			free = append(free, p.World.Resources().Status(h.Name).Memory.AvailableMiB/gib)
		}
	}

	slices.Sort(sizes)
	slices.Reverse(sizes)
	return !canPackSizes(sizes, free, map[string]bool{})
}

// canPackSizes tries all ways. tried has the states that have failed.
func canPackSizes(sizes, free []float64, tried map[string]bool) bool {
	state := fmt.Sprint(free)
	if len(sizes) == 0 || tried[state] {
		return len(sizes) == 0
	}
	tried[state] = true

	for i := range free {
		left := slices.Clone(free)
		left[i] -= sizes[0]
		if left[i] >= 0 && canPackSizes(sizes[1:], left, tried) {
			return true
		}
	}
	return false
}

func (p *memoryPlay) findDrainShare(source *Host) (used, allocated float64) {
	homes := p.spec.listHomes()

	var peakGiB, sizeGiB, usableGiB float64
	for vm, host := range p.World.Layout() {
		guest := p.guests[vm]
		sizeGiB += guest.GiB
		peakGiB += guest.findPeakGiB(host != homes[vm] || host == source.Name)
	}
	for i, h := range p.Hosts {
		if h != source {
			usableGiB += p.spec.Hosts[i].findUsableGiB()
		}
	}
	return peakGiB / usableGiB, sizeGiB / usableGiB
}

// findChanceOfShortage calculates how often any host of a layout runs out, if every fourth guest grows to its full size
// and the others are at their peaks. All layouts of a site get the same draws.
func (p *memoryPlay) findChanceOfShortage(layout map[string]string) float64 {
	const draws = 200
	r := rand.New(rand.NewPCG(p.spec.Seed, 101))
	homes := p.spec.listHomes()
	names := slices.Sorted(maps.Keys(layout))

	shortages := 0.0
	for range draws {
		occupied := map[string]float64{}
		for _, vm := range names {
			guest := p.guests[vm]
			if r.IntN(4) == 0 {
				guest.PeakGiB = guest.GiB
			}
			occupied[layout[vm]] += guest.findPeakGiB(layout[vm] != homes[vm])
		}

		if slices.ContainsFunc(p.Hosts, func(h *Host) bool { return occupied[h.Name] > h.GiB-memoryOwnGiB }) {
			shortages++
		}
	}
	return shortages / draws
}
