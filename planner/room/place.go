package room

import (
	"fmt"
	"slices"
	"strings"

	"headroom/planner"
	"headroom/planner/internal/risk"
)

// weighedForNewVM is how many hosts are weighed for a new VM: those with the lowest peaks, and those
// that a preference speaks for.
const weighedForNewVM = 64

// Choice is a host for a new VM.
type Choice struct {
	Host planner.HostID
	Name string
	// Risk is what the VM is expected to add there.
	Risk planner.CoreSeconds
	// PeakShare is the most of its scarcest resource that the host is expected to need within a
	// week, with the VM. MemoryLeft is what stays free.
	PeakShare  float64
	MemoryLeft planner.MiB
	// Lacks is what the host would be short of for more than 1 % of the time; empty: nothing.
	Lacks  string
	Reason string
	// Cores is what a Hold for the VM should have there.
	Cores float64
}

// Refusal is why a host does not take a VM.
type Refusal struct{ Host, Text string }

// Placement says where a new VM should start.
type Placement struct {
	// Choices are the best hosts, the best first; empty: no host takes the VM.
	Choices []Choice
	Refused []Refusal
	// Runs says that the VM runs on the first choice already, and IsHeld that its slot is held there.
	Runs, IsHeld bool
	// Examples is how many VMs stood for it; 0: it was taken to be busy.
	Examples int
}

// maxChoices is the best host with its runners-up.
const maxChoices = 4

// Place says where new VMs of one size should start. Each is placed as if those before it had started.
func (c *Cluster) Place(needs []planner.Need, examples Examples) []Placement {
	if len(needs) == 0 {
		return nil
	}
	hosts, demands := slices.Clone(c.hosts), examples.expectDemands(float64(needs[0].VCPUs))
	var mean risk.Demand
	for _, d := range demands {
		mean.Add(d, 1/float32(len(demands)))
	}
	out := make([]Placement, len(needs))
	for i := range needs {
		n := &needs[i]
		if p, ok := c.findPlaced(n); ok {
			out[i] = p
			continue
		}
		options, refused := c.weighHosts(hosts, n, demands)
		out[i] = Placement{Refused: refused, Examples: min(len(demands), len(examples.vms))}
		for k := range firstOf(options, maxChoices) {
			out[i].Choices = append(out[i].Choices, describeChoice(&options[k], n, &mean))
		}
		if len(options) > 0 {
			hosts[slices.Index(hosts, options[0].host)] = options[0].withVMs(&mean, n)
		}
	}
	return out
}

// findPlaced returns the host that has the VM or its slot already, so that a question can be repeated.
func (c *Cluster) findPlaced(n *planner.Need) (Placement, bool) {
	for _, h := range c.hosts {
		runs := slices.ContainsFunc(h.VMs, func(vm VM) bool { return !vm.Arrives && vm.IsNamed(n.Name) })
		isHeld := slices.ContainsFunc(h.Holds, func(o Hold) bool {
			return o.Kind == ForNewVM && strings.EqualFold(o.Name, n.Name) && o.Need.Memory == n.Memory && o.Need.VCPUs == n.VCPUs
		}) && h.whyForbidden(n, &c.policy) == ""
		// Any host can claim a name, so the rules about hosts still count.
		if !runs && !isHeld || len(h.rules.Refusals(&planner.Need{Pin: n.Pin, Hosts: n.Hosts}, c.policy)) > 0 {
			continue
		}
		found := Choice{Host: h.ID, Name: h.Name, PeakShare: h.peak, MemoryLeft: h.free[n.HugePageKiB], Reason: "its slot is held there already"}
		if runs {
			found.Reason = "it runs there already"
		}
		return Placement{Choices: []Choice{found}, Runs: runs, IsHeld: !runs}, true
	}
	return Placement{}, false
}

// weighHosts returns the hosts that can take a new VM, the best first, and why the others cannot.
func (c *Cluster) weighHosts(hosts []*host, n *planner.Need, demands []*risk.Demand) (options []option, refused []Refusal) {
	companion := ""
	for i := 0; i < len(hosts) && companion == ""; i++ {
		companion = hosts[i].findCompanion(n)
	}
	for _, h := range hosts {
		why := h.whyForbidden(n, &c.policy)
		switch {
		case why != "":
		case companion != "" && h.findCompanion(n) == "":
			why = "must stay with " + companion
		case !h.hasMemoryFor(n):
			why = h.describeMemory(n)
		default:
			options = append(options, c.weighHost(h, n, &risk.Demand{}))
			continue
		}
		refused = append(refused, Refusal{h.Name, why})
	}
	slices.SortStableFunc(options, compareOptions)
	options = firstOf(options, weighedForNewVM)
	for i := range options {
		options[i] = c.weighHost(options[i].host, n, demands...)
	}
	slices.SortStableFunc(options, compareOptions)
	return options, refused
}

func describeChoice(o *option, n *planner.Need, mean *risk.Demand) Choice {
	after := o.withVMs(mean, n)
	week := slices.Sorted(slices.Values(mean[risk.CPU].Past))
	out := Choice{Host: o.ID, Name: o.Name, Risk: planner.CoreSeconds(o.risk), PeakShare: after.peak, MemoryLeft: after.free[n.HugePageKiB]}
	if len(week) > 0 {
		out.Cores = float64(week[len(week)*95/100]) / o.scale
	}
	out.Reason = fmt.Sprintf("adds a risk of %.0f core-seconds; the host peaks at %.0f %% and keeps %.0f MiB", o.risk, 100*after.peak, out.MemoryLeft)
	if r, isShort := findShortage(&o.load, mean); isShort {
		out.Lacks = r.String()
		out.Reason += "; it will be short of " + out.Lacks
	}
	if name := o.findCompanion(n); name != "" {
		out.Reason += "; " + name + " runs there"
	}
	switch {
	case o.lacksCPUs:
		out.Reason += fmt.Sprintf("; it has only %d CPUs", o.CPUs)
	case o.preferences > 0:
		out.Reason += "; a rule prefers it"
	case o.preferences < 0:
		out.Reason += "; a rule prefers other hosts"
	}
	return out
}
