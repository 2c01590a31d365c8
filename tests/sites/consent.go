package sites

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/agent/history"
)

// ConsentResult is the ground truth about a ConsentSite.
type ConsentResult struct {
	Migrations int
	// Exceeded describes each automatic migration that has overcommitted a host further than the operator allows.
	Exceeded []string
	// HighestRatio is the most that such a migration has allocated of a host's installed memory.
	HighestRatio float64
	// LackedGiB, LostCS and UnrelievedCS are as in MemoryResult.
	LackedGiB            map[string]float64
	LostCS, UnrelievedCS float64
	// RunsOut has the chance that a host runs out if guests grow beyond their history: at the end, and where
	// the operator has put the guests.
	RunsOut struct{ Unmoved, Relieved float64 }
}

// PlayConsentSite overloads each host in turn, with the default settings in mode auto.
func PlayConsentSite(t *testing.T, spec ConsentSite) (r ConsentResult) {
	lacked := runMemorySite(t, "auto", spec.MemorySite, 0, func(p *memoryPlay) {
		random := rand.New(rand.NewPCG(spec.Seed, 103))
		judge := newCeilingJudge(p)

		p.shutDownScheduledGuests(judge)
		if spec.DrainsFirst {
			source := p.Hosts[spec.Drained]
			source.Drain(api.DrainRequest{Overcommit: true, Force: true})
			judge.acceptLayout()
			Ask[api.Drain](source, "DELETE /drain", nil)
		}

		for turn := range p.Hosts {
			begin := p.begun.Add(memoryCalmTime + time.Duration(turn)*spec.Turn)
			judge.watchUntil(begin.Add(spec.Turn / 2))
			if spec.ReplacesGuests {
				r.LostCS += p.replaceGuest(random, judge)
			}

			if spec.RestartsGuests {
				p.refillHosts(judge)
				r.LostCS += p.restartGuests(random, judge)
			}

			judge.watchUntil(begin.Add(spec.Turn - 2*time.Minute))
			if spec.RestartsAgents {
				p.restartAgents()
			}
		}
		judge.watchUntil(time.Now().Add(5 * time.Minute))

		r.Migrations = len(p.ListSuccessfulMigrations())
		r.Exceeded, r.HighestRatio = judge.exceeded, judge.highestRatio
		r.LostCS += p.sumLostCPU()
		r.UnrelievedCS = (memoryOverload - 1) * memoryHostCores * spec.Turn.Seconds() * float64(len(p.Hosts))
		r.RunsOut.Unmoved = p.findChanceOfShortage(judge.homes)
		r.RunsOut.Relieved = p.findChanceOfShortage(p.World.Layout())
	})
	r.LackedGiB = lacked
	return r
}

func (p *memoryPlay) restartAgents() {
	for _, h := range p.Hosts {
		h.StopAgent()
		h.StartAgent()
	}
}

// replaceGuest deletes a guest, and starts an idle one of 4 GiB. It returns the CPU time that the deleted guest had lost.
func (p *memoryPlay) replaceGuest(r *rand.Rand, judge *ceilingJudge) (lostCS float64) {
	names := slices.Sorted(maps.Keys(judge.homes))
	names = slices.DeleteFunc(names, func(name string) bool { return judge.offAt[name] != "" })
	deleted := names[r.IntN(len(names))]
	_, _, lostCS, _ = p.World.Work(deleted)
	p.DestroyVM(deleted)
	judge.noteDeletion(deleted)

	host := p.Hosts[r.IntN(len(p.Hosts))]
	p.startGuest(host, MemoryGuest{Name: "for-" + deleted, GiB: 4, PeakGiB: 1}, idleDemand)
	judge.noteCreation("for-"+deleted, host.Name)
	return lostCS
}

func idleDemand(time.Duration) float64 { return 0.05 }

// refillHosts starts an idle guest in the memory that migrations have freed on each host.
func (p *memoryPlay) refillHosts(judge *ceilingJudge) {
	for _, h := range p.Hosts {
		freed := math.Round(h.GiB * (judge.peaks[h.Name] - judge.findRatio(h.Name, judge.listPlaces())))
		if freed < 4 {
			continue
		}

		name := fmt.Sprint("refill-", len(p.guests))
		p.startGuest(h, MemoryGuest{Name: name, GiB: min(freed, 16), PeakGiB: 1}, idleDemand)
		judge.noteCreation(name, h.Name)
	}
	judge.watchUntil(time.Now().Add(30 * time.Second))
}

// restartGuests stops one guest of each host, and starts it again a minute later. It returns the CPU time that they had lost.
func (p *memoryPlay) restartGuests(r *rand.Rand, judge *ceilingJudge) (lostCS float64) {
	stopped := map[*Host]string{}
	for _, h := range p.Hosts {
		running := slices.DeleteFunc(h.ListVMs(), func(vm VMSpec) bool { return p.Where(vm.Name) != h.Name })
		if len(running) == 0 {
			continue
		}

		name := running[r.IntN(len(running))].Name
		_, _, lost, _ := p.World.Work(name)
		lostCS += lost
		p.DestroyVM(name)
		stopped[h] = name
	}

	judge.watchUntil(time.Now().Add(time.Minute))
	for h, name := range stopped {
		p.startGuest(h, p.guests[name], idleDemand)
	}
	return lostCS
}

// shutDownScheduledGuests ends the day of the guests that only run at certain hours.
func (p *memoryPlay) shutDownScheduledGuests(judge *ceilingJudge) {
	for _, h := range p.Hosts {
		for _, vm := range h.ListVMs() {
			if p.guests[vm.Name].IsScheduled {
				h.shutDownVM(vm)
				judge.offAt[vm.Name] = h.Name
			}
		}
	}
	judge.acceptLayout()
}

func (h *Host) shutDownVM(vm VMSpec) {
	h.removeVM(vm)
	vm.IsOff = true
	h.AddVM(vm)
}

// storeSchedule gives a guest the history of one that runs from 07:00 to 19:00. The sites begin at midnight.
func (p *memoryPlay) storeSchedule(h *Host, name string) {
	var points []history.Point
	for at := time.Now().AddDate(0, 0, -8); at.Before(time.Now()); at = at.Add(5 * time.Minute) {
		if hour := at.UTC().Hour(); hour >= 7 && hour < 19 {
			points = append(points, history.Point{At: at, Mean: 0.05, P95: 0.05, Max: 0.05, N: 60})
		}
	}

	if err := h.Store.Import(history.Key{VM: name, Signal: history.CPUDemand}, points); err != nil {
		p.T.Fatal(err)
	}
}
