package sites

import (
	"fmt"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/history"
)

// Days are those from First to End-1.
type Days struct{ First, End int }

func (d Days) contains(day int) bool { return day >= d.First && day < d.End }

// Records says who has recorded the history of a Growing site. In the zero value, its hosts have measured all of it.
type Records struct {
	// The agents were installed after ImportedDays, and got the history of the VMs that ran then.
	ImportedDays int
	// ReplacedOn has the days on which some hosts took over from old ones.
	ReplacedOn map[int]int
	// Until RetiredOn, every fifth VM ran on one more host.
	RetiredOn int
	// The agent of the last host was down on the Unmeasured days.
	Unmeasured Days
}

// recorder is a present or former host, with the days on which it was in the cluster.
type recorder struct {
	HostSpec
	days, unmeasured Days
}

const retiredHost = "retired"

func (g *Growing) listRecorders() (all []recorder) {
	r := g.Records
	for place, spec := range g.Hosts {
		all = append(all, recorder{HostSpec: spec, days: Days{max(r.ImportedDays, r.ReplacedOn[place]), g.HistoryDays}})
	}
	all[len(all)-1].unmeasured = r.Unmeasured
	addFormer := func(name string, until int) {
		if until > 0 {
			all = append(all, recorder{HostSpec: HostSpec{Name: name, Cores: 16, GiB: 128}, days: Days{r.ImportedDays, until}})
		}
	}
	for place, spec := range g.Hosts {
		addFormer(spec.Name+"-old", r.ReplacedOn[place])
	}
	addFormer(retiredHost, r.RetiredOn)
	return all
}

// locateVM returns the name of a VM's host on a day; empty: it does not run.
func (g *Growing) locateVM(i, day int) string {
	switch vm := &g.VMs[i]; {
	case !vm.runsOn(day):
		return ""
	case i%5 == 0 && day < g.Records.RetiredOn:
		return retiredHost
	case day < g.Records.ReplacedOn[vm.Host]:
		return g.Hosts[vm.Host].Name + "-old"
	default:
		return g.Hosts[vm.Host].Name
	}
}

// StartGrowing adds the hosts with their history, and waits until their VMs are measured. Former hosts join for that
// time, and then leave. It returns the CPU demand that all have stored together, for each step.
func (s *Site) StartGrowing(g Growing) (storedCores []float64) {
	storedCores = make([]float64, g.HistoryDays*DaySteps)
	for _, r := range g.listRecorders() {
		h := s.AddHostWithoutAgent(r.HostSpec)
		h.addGrowingVMs(&g, r, storedCores)
		h.importLevels(&g, r, storedCores)
		h.StartAgent()
	}
	time.Sleep(3 * time.Minute)
	for _, h := range s.Hosts[len(g.Hosts):] {
		Ask[api.Farewell](h, "POST /farewell", nil)
		h.StopAgent()
	}
	time.Sleep(3 * time.Minute)
	return storedCores
}

// addGrowingVMs starts the VMs that a host has now, with their last week. Those that it had when the agents were
// installed get their imported history, and an entry among its past VMs.
func (h *Host) addGrowingVMs(g *Growing, r recorder, storedCores []float64) {
	installed := g.Records.ImportedDays
	for i, vm := range g.VMs {
		name := fmt.Sprint("vm", i)
		importDay := func(day int) []float64 {
			cores := vm.listCores(day)
			h.importSeriesBefore(history.Key{VM: name, Signal: history.CPUDemand}, cores, g.HistoryDays-day-1)
			return cores
		}
		if installed > 0 && g.locateVM(i, installed) == r.Name {
			h.storeEntry(name, vm)
			for day := range installed {
				addTo(storedCores[day*DaySteps:], importDay(day))
			}
		}
		if g.locateVM(i, g.HistoryDays) == r.Name && vm.StartDay < g.HistoryDays {
			h.AddVM(VMSpec{Name: name, VCPUs: vm.VCPUs, GiB: vm.GiB, Cores: vm.Cores(g.HistoryDays*DaySteps - 1)})
			for day := max(0, g.HistoryDays-7); day < g.HistoryDays; day++ {
				importDay(day)
			}
		}
	}
}

// storeEntry writes the record of a VM that ran when the agent was installed.
func (h *Host) storeEntry(name string, vm GrowingVM) {
	entry := fmt.Appendf(nil, `{"id":%q,"name":%[1]q,"sizes":[{"vcpus":%d,"memory_mib":%g}]}`, name, vm.VCPUs, vm.GiB*gib)
	if err := h.Store.PutRecord("vm", time.Now(), name, entry); err != nil {
		h.site.T.Fatal(err)
	}
}

// listCores returns the demand in each step of a day; nil: the VM does not run.
func (vm *GrowingVM) listCores(day int) (cores []float64) {
	for step := 0; vm.runsOn(day) && step < DaySteps; step++ {
		cores = append(cores, vm.Cores(day*DaySteps+step))
	}
	return cores
}

func addTo(sums, values []float64) {
	for i, value := range values {
		sums[i] += value
	}
}

// importLevels stores what a host has measured of its VMs together.
func (h *Host) importLevels(g *Growing, r recorder, storedCores []float64) {
	for day := r.days.First; day < r.days.End; day++ {
		if r.unmeasured.contains(day) {
			continue
		}
		cores, allocated := make([]float64, DaySteps), 0.0
		for i, vm := range g.VMs {
			if g.locateVM(i, day) == r.Name {
				addTo(cores, vm.listCores(day))
				allocated += vm.GiB * gib
			}
		}
		addTo(storedCores[day*DaySteps:], cores)
		daysAgo := g.HistoryDays - day - 1
		h.importSeriesBefore(history.Key{VM: history.HostKey, Signal: history.CPUDemand}, cores, daysAgo)
		h.importSeriesBefore(history.Key{VM: history.MachineKey, Signal: history.Memory}, slices.Repeat([]float64{allocated}, DaySteps), daysAgo)
	}
}

// importSeriesBefore stores five-minute means that end some days ago.
func (h *Host) importSeriesBefore(key history.Key, means []float64, daysAgo int) {
	now := time.Now()
	points := make([]history.Point, len(means))
	for i, mean := range means {
		points[i] = history.Point{At: now.Add(time.Duration(i-len(means)-daysAgo*DaySteps) * api.ImportStep), Mean: mean}
	}
	if err := h.Store.Import(key, points); err != nil {
		h.site.T.Fatal(err)
	}
}

// importSeries stores five-minute means that end now.
func (h *Host) importSeries(key history.Key, means []float64) { h.importSeriesBefore(key, means, 0) }

// SetSurge multiplies the CPU demand of all VMs without a Workload from now on.
func (s *Site) SetSurge(factor int64) { s.surge.Store(factor) }
