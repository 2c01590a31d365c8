package packing

import (
	"errors"
	"maps"
	"slices"
	"time"

	"headroom/internal/ha"
	"headroom/internal/names"
	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/risk"
)

// Roster is the part of a host's report from which the others can place its guests after it has failed. They store it.
type Roster struct {
	// At is by the host's own clock.
	At time.Time `json:"at"`
	// These are as in HostReport.
	Platform   string      `json:"platform,omitempty"`
	Node       string      `json:"node,omitempty"`
	CoreSpeed  float64     `json:"core_speed,omitempty"`
	Cores      float64     `json:"cores"`
	Memory     planner.MiB `json:"memory_mib"`
	HA         *ha.Manager `json:"ha,omitempty"`
	Containers []string    `json:"containers,omitempty"`
	ShutOff    []string    `json:"shut_off,omitempty"`

	Guests []RosterGuest `json:"guests"`
	// Arriving has the names of the guests that are migrating to the host, which may fail as soon as one has arrived.
	Arriving map[planner.VMID]string `json:"arriving,omitempty"`
}

// RosterGuest is a running guest. Its mean CPU demand stands for its profile, which is too large to keep.
type RosterGuest struct {
	VM    VM      `json:"vm"`
	Cores float64 `json:"cores"`
}

// NewRoster takes a host's own report.
func NewRoster(report *HostReport, now time.Time) *Roster {
	roster := &Roster{
		At:         now,
		Platform:   report.Platform,
		Node:       report.Node,
		CoreSpeed:  report.CoreSpeed,
		Cores:      report.Limits[units.CPU],
		Memory:     report.Memory,
		HA:         report.HA,
		Containers: report.Containers,
		ShutOff:    report.ShutOff,
		Arriving:   map[planner.VMID]string{},
	}

	for _, vm := range report.VMs {
		if vm.Arrives && vm.Need.Method != planner.MethodOffline {
			roster.Arriving[vm.Need.VM] = vm.Need.Name
		}

		if vm.Arrives || vm.Need.Profile == nil {
			continue
		}

		cores := findMeanCores(vm.Need.Profile.Demand())
		vm.Need.Profile, vm.Need.Uncounted = nil, nil
		vm.DrainStays, vm.DrainWaits = "", ""
		roster.Guests = append(roster.Guests, RosterGuest{VM: vm, Cores: cores})
	}

	return roster
}

func findMeanCores(d *risk.Demand) float64 {
	history := d[units.CPU].History
	if len(history) == 0 {
		return d.At(units.CPU, risk.Present)
	}

	sum := 0.0
	for _, cores := range history {
		sum += float64(cores)
	}

	return sum / float64(len(history))
}

// ToReport returns the report of a host that takes no guests. It checks a roster that has come from another host.
func (r *Roster) ToReport() (*HostReport, error) {
	newProfile := func(cores float64) *planner.Profile {
		return planner.NewProfile(time.Time{}, risk.Demand{units.CPU: constantSeries(cores)})
	}

	report := &HostReport{
		Closed:     "the host has failed",
		Limits:     risk.Limits{units.CPU: max(leastCores, r.Cores)},
		CoreSpeed:  r.CoreSpeed,
		Memory:     r.Memory,
		FreeMemory: map[int]planner.MiB{0: 0},
		Platform:   r.Platform,
		Node:       r.Node,
		Demand:     newProfile(0),
		Containers: slices.Clone(r.Containers),
		ShutOff:    slices.Clone(r.ShutOff),
		HA:         r.HA,
	}

	for _, guest := range names.First(r.Guests, maxVMs) {
		if !isAmount(guest.Cores) {
			return nil, errors.New("a guest's demand is invalid")
		}

		guest.VM.Need.Profile, guest.VM.Arrives = newProfile(guest.Cores), false
		report.VMs = append(report.VMs, guest.VM)
	}

	for _, id := range names.First(slices.Sorted(maps.Keys(r.Arriving)), maxVMs-len(report.VMs)) {
		need := planner.Need{VM: id, Name: r.Arriving[id], Profile: newProfile(0)}
		report.VMs = append(report.VMs, VM{Need: need, Arrives: true})
	}

	return report, report.checkAndTrim(true)
}
