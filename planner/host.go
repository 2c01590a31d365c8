package planner

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"

	"headroom/planner/internal/risk"
	"headroom/predict"
)

// usableCapacity is what VMs may use: capacity less reserve.
func (h *Host) usableCapacity() Capacity {
	return Capacity{CPU: h.Capacity.CPU + h.pendingIsolatedCores() - h.Reserve.CPU, Memory: h.Capacity.Memory - h.Reserve.Memory}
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
	return prefixed("the forecast is malformed: ", new(demandOf(&vm.CPU)).whyInvalid())
}

// displayName returns the name, or the ID of a VM without one.
func (vm *VM) displayName() string { return cmp.Or(vm.Name, string(vm.ID)) }

func (h *Host) displayName() string { return cmp.Or(h.Name, string(h.ID)) }

// plural returns a count with its noun, as in "1 host" and "2 hosts".
func plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return strconv.Itoa(n) + " " + noun + "s"
}

// forecastGrid is the time grid of the first forecast. Most others have the same one. An
// empty host has none.
func (h *Host) forecastGrid() (g timeGrid) {
	for i := 0; i < len(h.VMs) && g.n == 0; i++ {
		g = new(demandOf(&h.VMs[i].CPU)).timeGrid()
	}
	for _, n := range h.pendingNeeds() {
		g = cmp.Or(g, n.CPU.timeGrid())
	}
	return g
}

// pendingNeeds returns the needs of incoming VMs, leases and held room, each VM once: when a
// migration begins, the VM may be listed in both. They point into the host.
func (h *Host) pendingNeeds() (out []*Need) {
	for i := range h.Incoming {
		out = appendNeedOnce(out, &h.Incoming[i].Need)
	}
	for i := range h.Leases {
		out = appendNeedOnce(out, &h.Leases[i].Need)
	}
	for i := range h.Held {
		out = append(out, &h.Held[i])
	}
	return out
}

func appendNeedOnce(list []*Need, need *Need) []*Need {
	if slices.ContainsFunc(list, func(n *Need) bool { return n.VM == need.VM }) {
		return list
	}
	return append(list, need)
}

// Arriving counts the VMs that are coming in and the leases, against Policy.MaxIncoming.
func (h *Host) Arriving() int {
	n := len(h.pendingNeeds()) - len(h.Held)
	for i := range h.Incoming {
		n -= boolToInt(h.Incoming[i].Stranded)
	}
	return n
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
func shortestHistory(vms []VM) (n int) {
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
