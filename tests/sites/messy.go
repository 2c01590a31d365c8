package sites

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// Incident is something that happens to a host of a Messy site.
type Incident string

// The incidents.
const (
	Crash           Incident = "crash"            // its VMs restart on other hosts
	Reboot          Incident = "reboot"           // its VMs start late
	VirshMigrate    Incident = "virsh migrate"    // of all its VMs
	HeadroomMigrate Incident = "headroom migrate" // of all its VMs
	Cordon          Incident = "cordon"           // of the emptiest host, for some time
	Overload        Incident = "overload"         // of the whole site, for some time
)

// Messy is a site that tempts the agents to make harmful migrations.
type Messy struct {
	Hosts []HostSpec
	// Packs chooses the strategy "pack", and lets all hosts sleep.
	Packs     bool
	Incidents []Incident
}

// incidentTime is how long the agents get to respond to an incident.
const incidentTime = 20 * time.Minute

// DrawMessy returns the site of a seed: 3 to 5 unevenly filled hosts that differ in size, core speed and their own
// use of memory, with rules, busy and idle VMs, pinned CPUs, and three incidents. Every third site packs.
func DrawMessy(seed uint64) Messy {
	r := rand.New(rand.NewPCG(seed, 60))
	m := Messy{Packs: seed%3 == 0}
	zones := pick(r, 0, 0, 2, 3)
	for i := range pick(r, 3, 3, 4, 4, 5) {
		h := HostSpec{Name: fmt.Sprint("hv", i+1), Cores: pick(r, 16., 24, 32), GiB: pick(r, 48., 64, 64, 96),
			Speed: pick(r, 1, 1, 0.5), OwnGiB: pick(r, 0., 2, 8)}
		if zones > 0 {
			h.Zone = fmt.Sprint("rack", i%zones+1)
		}
		fill := pick(r, 0.05, 0.2, 0.6, 0.8, 0.95)
		if m.Packs {
			fill = 0.1 + 0.2*r.Float64()
		}
		if fill <= 0.6 && r.IntN(3) == 0 {
			h.JobGiB = h.GiB / 3
		}
		drawVMs(r, &h, fill)
		drawWorkloads(r, &h)
		m.Hosts = append(m.Hosts, h)
	}
	drawRules(r, m.Hosts)
	drawNoise(r, m.Hosts)
	for range 3 {
		m.Incidents = append(m.Incidents, pick(r, Crash, Crash, Reboot, VirshMigrate, HeadroomMigrate, Cordon, Overload))
	}
	return m
}

// drawWorkloads makes some VMs of a host idle, and lets some fill their vCPUs. One may be pinned to the first CPUs.
func drawWorkloads(r *rand.Rand, h *HostSpec) {
	for i := range h.VMs {
		vm := &h.VMs[i]
		switch {
		case i == 0 && r.IntN(3) > 0:
			vm.VCPUs, vm.Cores, vm.CPUs = 2, 1.5, []int{0, 1}
		case r.IntN(4) == 0:
			vm.VCPUs, vm.Cores = 2, 1.7
		case r.IntN(4) == 0:
			vm.Cores = 0.01
		default:
			vm.VCPUs *= 4 // for an overload
		}
		vm.Cores *= h.Speed
	}
}

// PlayMessy plays a site in virtual time, in mode auto.
func PlayMessy(t *testing.T, m Messy) (result Result) {
	Run(t, "auto", func(site *Site) {
		j := &sleepJudge{judge: &judge{Site: site}}
		if m.Packs {
			site.BeginPacking(m.Hosts)
			site.beforeOff = j.checkSleep
		} else {
			for _, spec := range m.Hosts {
				site.AddHost(spec)
			}
			time.Sleep(time.Second) // no agent has something due just when the operator acts
		}
		site.Pass(2 * incidentTime)
		for _, incident := range m.Incidents {
			j.step = Action(incident)
			site.awaitNoMigration()
			j.playIncident(incident)
			site.Pass(incidentTime)
			j.checkRules()
		}
		j.checkMigrations()
		result = j.Result
	})
	return result
}

func (j *sleepJudge) playIncident(incident Incident) {
	switch h := j.findAwake(); incident {
	case Crash:
		h.crash()
	case Reboot:
		h.reboot(incidentTime)
	case VirshMigrate:
		h.evacuate(h.sendByVirsh)
	case HeadroomMigrate:
		h.evacuate(h.sendByHand)
	case Cordon:
		byFill := func(a, b *bin) int { return cmp.Compare(sumGiB(a.vms)/a.GiB, sumGiB(b.vms)/b.GiB) }
		slices.MinFunc(j.listBins(j.listOff()...), byFill).cordon(incidentTime)
	case Overload:
		j.surge.Store(8)
		j.Pass(incidentTime)
		j.surge.Store(0)
	default:
		j.T.Fatalf("there is no incident %q", incident)
	}
}
