package planner

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"headroom/planner/internal/risk"
	"headroom/predict"
)

// usableCapacity is what VMs may use: capacity less reserve.
func (h *Host) usableCapacity() Capacity {
	return Capacity{
		CPU:    h.Capacity.CPU - h.Reserve.CPU,
		Memory: h.Capacity.Memory - h.Reserve.Memory,
	}
}

// missingData lists what is not known of the host itself. Nothing is planned until it is
// empty. What is not known of a VM is assumed (WithAssumedDemand).
func (h *Host) missingData() []string {
	out := slices.Clone(h.Missing)
	if !h.Complete && len(out) == 0 {
		out = append(out, "the host's status is not complete")
	}
	u := h.usableCapacity()
	if !(u.CPU > 0) || !(u.Memory > 0) || math.IsInf(float64(u.CPU), 0) || math.IsInf(float64(u.Memory), 0) {
		out = append(out, fmt.Sprintf("usable capacity is %.2f cores and %.0f MiB; both must be positive", u.CPU, u.Memory))
	}
	return out
}

// summariseMissing names the first thing that is missing, and counts the others.
func summariseMissing(missing []string) string {
	if more := len(missing) - 1; more > 0 {
		return fmt.Sprintf("%s (and %d more)", missing[0], more)
	}
	return missing[0]
}

// isArriving says whether the VM still arrives. It then counts with its Need, not with
// its own samples.
func (h *Host) isArriving(id VMID) bool {
	for i := range h.Incoming {
		if h.Incoming[i].Need.VM == id {
			return true
		}
	}
	return false
}

func (h *Host) overcommits() bool { return h.MemoryOvercommit > 1 }

// whyUnmeasured says why the VM's demand is not known; empty: it is.
func (vm *VM) whyUnmeasured() string {
	if !vm.Measured {
		return cmp.Or(vm.Why, "not measured")
	}
	if !vm.CPU.Ready {
		return "demand is not forecast: " + cmp.Or(vm.CPU.Why, "no reason given")
	}
	d := demandOf(&vm.CPU)
	if why := d.whyInvalid(); why != "" {
		return "the forecast is malformed: " + why
	}
	return ""
}

// displayName returns the name, or the ID of a VM without one.
func (vm *VM) displayName() string { return cmp.Or(vm.Name, string(vm.ID)) }

func (h *Host) displayName() string { return cmp.Or(h.Name, string(h.ID)) }

// plural returns a count with its noun, as in "1 host" and "2 hosts".
func plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// forecastGrid is the time grid of the first forecast. Most others have the same one. An
// empty host has none.
func (h *Host) forecastGrid() timeGrid {
	for i := range h.VMs {
		if f := &h.VMs[i].CPU; f.Step > 0 && len(f.Steps) > 0 {
			return timeGrid{f.Step, len(f.Steps)}
		}
	}
	for _, n := range h.pendingNeeds() {
		if n.CPU.Step > 0 && len(n.CPU.Steps) > 0 {
			return timeGrid{n.CPU.Step, len(n.CPU.Steps)}
		}
	}
	return timeGrid{}
}

// pendingNeeds returns the needs of incoming VMs, leases and held room, each VM once: when a
// migration begins, the VM may be listed in both.
func (h *Host) pendingNeeds() []Need {
	out := make([]Need, 0, len(h.Incoming)+len(h.Leases))
	seen := func(id VMID) bool {
		return slices.ContainsFunc(out, func(n Need) bool { return n.VM == id })
	}
	for i := range h.Incoming {
		if !seen(h.Incoming[i].Need.VM) {
			out = append(out, h.Incoming[i].Need)
		}
	}
	for i := range h.Leases {
		if !seen(h.Leases[i].Need.VM) {
			out = append(out, h.Leases[i].Need)
		}
	}
	return append(out, h.Held...)
}

// Arriving counts the VMs that are coming in and the leases, against Policy.MaxIncoming.
func (h *Host) Arriving() int {
	n := len(h.pendingNeeds()) - len(h.Held)
	for i := range h.Incoming {
		if h.Incoming[i].Stranded {
			n--
		}
	}
	return n
}

// memoryFree is the memory that may still be allocated: usable memory less what VMs,
// leases and incoming VMs allocate. Where memory is overcommitted, their demand must fit
// with probability p, too.
func (h *Host) memoryFree(p float64) MiB {
	usable := h.usableCapacity().Memory
	allocated := MiB(0)
	demand := newLoad(timeGrid{})
	for i := range h.VMs {
		vm := &h.VMs[i]
		if h.isArriving(vm.ID) || vm.HugePageKiB > 0 {
			continue
		}
		allocated += vm.Memory
		if h.overcommits() && vm.Mem.Peak.Known() {
			demand.add(&Demand{Peak: vm.Mem.Peak})
		}
	}
	for _, n := range h.pendingNeeds() {
		if n.HugePageKiB > 0 {
			continue
		}
		allocated += n.Memory
		d := ConstantDemand(float64(n.Memory))
		if n.Mem != nil {
			d = Demand{Peak: n.Mem.Peak}
		}
		demand.add(&d)
	}
	if !h.overcommits() {
		return usable - allocated
	}
	byAllocation := usable*MiB(h.MemoryOvercommit) - allocated
	byDemand := usable - MiB(demand.Peak().At(p))
	return min(byAllocation, byDemand)
}

// HostForecast forecasts the CPU demand of a host in cores: of its VMs, leases and
// incoming VMs together. While any data is missing it is not Ready, and says why.
func HostForecast(h Host) predict.Forecast {
	f := predict.Forecast{Method: "sum", Skill: math.NaN(), Coverage: math.NaN(), PeakCoverage: math.NaN()}
	if missing := h.missingData(); len(missing) > 0 {
		f.Why = summariseMissing(missing)
		return f
	}
	h = h.WithAssumedDemand()
	d := h.resourceLoads(h.forecastGrid()).loads[risk.CPU].toDemand()
	f.Step, f.Steps, f.Peak, f.Ready = d.Step, d.Steps, d.Peak, true
	f.Observed = shortestHistory(h.VMs)
	return f
}

// shortestHistory is the number of samples of the VM with the fewest.
func shortestHistory(vms []VM) int {
	n := 0
	for i := range vms {
		if o := vms[i].CPU.Observed; i == 0 || o < n {
			n = o
		}
	}
	return n
}

// indexOfVM returns the place of a VM in VMs, or -1.
func (h *Host) indexOfVM(id VMID) int {
	for i := range h.VMs { // slices.IndexFunc would copy each VM
		if h.VMs[i].ID == id {
			return i
		}
	}
	return -1
}
