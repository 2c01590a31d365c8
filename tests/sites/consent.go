package sites

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"headroom/agent/api"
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
	deleted := names[r.IntN(len(names))]
	_, _, lostCS, _ = p.World.Work(deleted)
	p.DestroyVM(deleted)
	judge.noteDeletion(deleted)

	host := p.Hosts[r.IntN(len(p.Hosts))]
	guest := MemoryGuest{Name: "for-" + deleted, GiB: 4, PeakGiB: 1}
	p.startGuest(host, guest, func(time.Duration) float64 { return 0.05 })
	judge.homes[guest.Name] = host.Name
	return lostCS
}

// ceilingJudge checks each migration against what the operator has done. It reads the simulator, and no agent.
type ceilingJudge struct {
	play *memoryPlay
	// homes has the host on which the operator has started each guest, and layout where it was last seen.
	homes, layout map[string]string
	deletions     []deletedGuest

	exceeded     []string
	highestRatio float64
}

type deletedGuest struct {
	name, home string
	at         time.Time
}

// deletionDelay is how long a host may take to learn that one of its guests was deleted on another host.
const deletionDelay = 90 * time.Second

func newCeilingJudge(p *memoryPlay) *ceilingJudge {
	return &ceilingJudge{play: p, homes: p.spec.listHomes(), layout: p.spec.listHomes()}
}

// acceptLayout skips the migrations that the operator has consented to.
func (j *ceilingJudge) acceptLayout() { j.layout = j.play.World.Layout() }

func (j *ceilingJudge) noteDeletion(name string) {
	j.deletions = append(j.deletions, deletedGuest{name: name, home: j.homes[name], at: time.Now()})
	delete(j.homes, name)
}

func (j *ceilingJudge) watchUntil(end time.Time) {
	j.play.Await(time.Until(end), func() bool {
		next := j.play.World.Layout()
		for vm, to := range next {
			if from := j.layout[vm]; from != "" && from != to {
				j.judgeMigration(vm, from, to, next)
			}
		}
		maps.Copy(j.layout, next)
		return false
	})
}

func (j *ceilingJudge) judgeMigration(vm, from, to string, layout map[string]string) {
	ratio := j.findRatio(to, layout)
	j.highestRatio = max(j.highestRatio, ratio)

	own, source := j.findOperatorRatio(to), j.findOperatorRatio(from)
	ceiling := max(1, source)
	if own > 1 {
		ceiling = max(own, source) + 0.1
	}

	if ratio > ceiling+1e-9 {
		j.exceeded = append(j.exceeded, fmt.Sprintf("%s from %s raised %s to %.0f %%, above %.0f %%", vm, from, to, 100*ratio, 100*ceiling))
	}
}

func (j *ceilingJudge) findOperatorRatio(host string) float64 {
	homes := maps.Clone(j.homes)
	for _, guest := range j.deletions {
		if time.Since(guest.at) < deletionDelay {
			homes[guest.name] = guest.home
		}
	}
	return j.findRatio(host, homes)
}

func (j *ceilingJudge) findRatio(host string, layout map[string]string) float64 {
	allocated := 0.0
	for vm, at := range layout {
		if at == host {
			allocated += j.play.guests[vm].GiB
		}
	}
	return allocated / j.play.FindHost(host).GiB
}
