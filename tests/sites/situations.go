package sites

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"headroom/agent/config"
	"headroom/agent/history"
)

// Situation is a small site that provokes one fault which users of balancers have reported. A seed draws its sizes.
type Situation struct {
	Name string
	Play func(t *testing.T, seed uint64) SituationResult
}

// Situations lists all.
var Situations = []Situation{
	{"low VMs beside idle hosts", playLowVMs},
	{"a boot storm", playBootStorm},
	{"sleep over a weekend", playWeekend},
	{"a broken preference", playPreference},
	{"a slow host", playSlowHost},
	{"an overload after a maintenance", playMaintenance},
}

// SituationResult is the ground truth about some situations.
type SituationResult struct {
	// LowLostCS is the CPU time that VMs with low priority have lost, and ControlLostCS the same without that rule.
	LowLostCS, ControlLostCS float64
	// MovedForLow counts the other VMs that were sent to the host which they fill.
	MovedForLow int

	NeedlessHighMigrations, HostsAsleep, DelayedReliefs, SlowDestinations int
	BrokenPreferences, RestoredPreferences                                int
}

// situationPlay is a Situation that runs. A control draws the same numbers from the same seed.
type situationPlay struct {
	*Site
	*rand.Rand
}

// runSituation begins in mode auto on a day of January 2000, in which the 11th is a Tuesday.
func runSituation(t *testing.T, seed uint64, day, hour, minute int, play func(situationPlay)) {
	Run(t, "auto", func(s *Site) {
		time.Sleep(time.Until(time.Date(2000, time.January, day, hour, minute, 0, 0, time.Local)))

		s.UseDefaults()
		s.Config.Sampling.Interval, s.Config.Forecast.Warmup = config.DurationOf(considerateSample), 6
		s.World.DemandStep = considerateSample
		play(situationPlay{s, rand.New(rand.NewPCG(seed, 127))})
	})
}

func (p situationPlay) drawBetween(low, high float64) float64 { return low + (high-low)*p.Float64() }

func (p situationPlay) addHost(cores, speed float64) *Host {
	return p.AddHostWithoutAgent(HostSpec{Name: fmt.Sprint("hv", len(p.Hosts)+1), Cores: cores, GiB: 256, Speed: speed})
}

// addVMs starts VMs whose names are that of the model with a number.
func (p situationPlay) addVMs(h *Host, count int, model VMSpec) (added []VMSpec) {
	for i := range count {
		vm := model
		vm.Name = fmt.Sprint(model.Name, "-", h.Name, "-", i)
		h.AddVM(vm)
		added = append(added, vm)
	}

	return added
}

func (p situationPlay) addQuietVMs(h *Host, count int) []VMSpec {
	return p.addVMs(h, count, VMSpec{Name: "web", VCPUs: 2, GiB: 16, Cores: p.drawBetween(0.1, 0.5)})
}

// storeDays gives VMs a history in which they have needed their Cores by a schedule.
func (p situationPlay) storeDays(h *Host, vms []VMSpec, days int, schedule Schedule) {
	for _, vm := range vms {
		var points []history.Point
		for at := time.Now().AddDate(0, 0, -days); at.Before(time.Now()); at = at.Add(5 * time.Minute) {
			if schedule.runsAt(showInUTC(at)) {
				points = append(points, history.Point{At: at, Mean: vm.Cores, P95: vm.Cores, Max: vm.Cores, N: 60})
			}
		}

		if err := h.Store.Import(history.Key{VM: vm.Name, Signal: history.CPUDemand}, points); err != nil {
			p.T.Fatal(err)
		}
	}
}

// showInUTC returns the time at which UTC shows what the local clock does.
func showInUTC(at time.Time) time.Time {
	_, offset := at.Zone()
	return at.Add(time.Duration(offset) * time.Second)
}

func (p situationPlay) startAgents(wait time.Duration) {
	for _, h := range p.Hosts {
		h.StartAgent()
	}

	p.Pass(wait)
}

func (p situationPlay) countMigrations(prefix string) (count int) {
	for _, m := range p.ListSuccessfulMigrations() {
		if strings.HasPrefix(m.VMName, prefix) {
			count++
		}
	}

	return count
}

func (p situationPlay) sumLoss(vms []VMSpec) (coreSeconds float64) {
	for _, vm := range vms {
		_, _, lost, _ := p.World.Work(vm.Name)
		coreSeconds += lost
	}

	return coreSeconds
}
