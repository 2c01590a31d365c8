package sites

import (
	"fmt"
	"maps"
	"time"
)

// ceilingJudge checks each migration against what the operator has done. It reads the simulator, and no agent.
type ceilingJudge struct {
	play *memoryPlay
	// homes has the host on which the operator has started each guest, and layout where it was last seen.
	homes, layout map[string]string
	deletions     []deletedGuest
	// offAt has the host of each guest that is off, and will start there in the morning.
	offAt map[string]string
	// peaks has the highest ratio that the operator has had on each host at once.
	peaks map[string]float64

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
	j := &ceilingJudge{
		play:   p,
		homes:  p.spec.listHomes(),
		layout: p.spec.listHomes(),
		offAt:  map[string]string{},
		peaks:  map[string]float64{},
	}
	for _, h := range p.Hosts {
		j.peaks[h.Name] = j.findRatio(h.Name, j.homes)
	}
	return j
}

// listPlaces returns the host of each guest, also of those that are off.
func (j *ceilingJudge) listPlaces() map[string]string {
	places := j.play.World.Layout()
	maps.Copy(places, j.offAt)
	return places
}

// noteCreation counts a new guest beside those of the operator's guests that are on its host now.
func (j *ceilingJudge) noteCreation(name, host string) {
	j.homes[name] = host

	own := j.listPlaces()
	maps.DeleteFunc(own, func(vm, at string) bool { return j.homes[vm] != at })
	j.peaks[host] = max(j.peaks[host], j.findRatio(host, own))
}

// acceptLayout skips the migrations that the operator has consented to.
func (j *ceilingJudge) acceptLayout() { j.layout = j.play.World.Layout() }

func (j *ceilingJudge) noteDeletion(name string) {
	j.deletions = append(j.deletions, deletedGuest{name: name, home: j.homes[name], at: time.Now()})
	delete(j.homes, name)
}

func (j *ceilingJudge) watchUntil(end time.Time) {
	j.play.Await(time.Until(end), func() bool {
		next := j.listPlaces()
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
	return min(j.findRatio(host, homes), j.peaks[host])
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
