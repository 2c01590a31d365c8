package packing

import (
	"cmp"
	"fmt"
	"slices"

	"headroom/internal/names"
	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/risk"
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

// Place says where new VMs of one size should start. Each is placed as if those before it had started. They
// leave the room that the drains of the coming week need, unless they find no other.
func (c *Cluster) Place(needs []planner.Need, examples Examples) []Placement {
	if len(needs) == 0 {
		return nil
	}
	a := c.newAnswers()
	var questions []Question
	for i := 0; c.compare != nil && i < len(c.open); i++ {
		questions = append(questions, Question{VM: &VM{Need: needs[0]}, Host: c.open[i].ID})
	}
	a.askUnanswered(questions)
	empty := c.beginPacking(a, func(*host) bool { return false })
	away := c.listAway(0, horizon)
	if len(away) == 0 {
		return empty.placeNewVMs(needs, examples)
	}
	out := c.keepCapacityFor(away, a).placeNewVMs(needs, examples)
	if !slices.ContainsFunc(out, func(p Placement) bool { return len(p.Choices) == 0 }) {
		return out
	}
	out = empty.placeNewVMs(needs, examples)
	for _, p := range out {
		for i := 0; i < len(p.Choices) && !p.Runs && !p.IsHeld; i++ {
			p.Choices[i].Reason += "; the drain of " + away[0].Name + " may need that capacity"
		}
	}
	return out
}

// keepCapacityFor returns all hosts, with the VMs of those that are to be drained on the others too.
func (c *Cluster) keepCapacityFor(away []*host, a *answers) *packing {
	drained := c.packLosses([]lossCase{{away: away}}, a)[0]
	out := c.beginPacking(a, func(*host) bool { return false })
	for i, h := range out.hosts {
		out.hosts[i] = cmp.Or(drained.changed[h.HostReport], h)
	}
	return out
}

func (p *packing) placeNewVMs(needs []planner.Need, examples Examples) []Placement {
	demands := examples.expectDemands(float64(needs[0].VCPUs))
	var mean risk.Demand
	for _, d := range demands {
		mean.Add(d, 1/float32(len(demands)))
	}
	out := make([]Placement, len(needs))
	for i := range needs {
		n := &needs[i]
		if found, ok := p.findPlaced(n); ok {
			out[i] = found
			continue
		}
		u := p.newUnitToStart(n, mean)
		u.older = examples.expectOlderWeeks(float64(n.VCPUs), &mean, p.now)
		options, refused := p.weighHosts(u, demands)
		out[i] = Placement{Refused: refused, Examples: min(len(demands), len(examples.vms))}
		for k := range names.First(options, maxChoices) {
			out[i].Choices = append(out[i].Choices, describeChoice(&options[k], n, &mean))
		}
		if len(options) > 0 {
			p.placeUnit(u, options[0].host)
		}
	}
	return out
}

// newUnitToStart returns the unit of a new VM.
func (p *packing) newUnitToStart(n *planner.Need, demand risk.Demand) *unit {
	u := &unit{vms: []*VM{{Need: *n}}, needs: []*planner.Need{n}, demand: demand}
	u.companion = p.findCompanion(u)
	u.tie = p.findTie(u)
	return u
}

// findCompanion returns a VM on one of the hosts that a unit must stay with; nil: there is none.
func (p *packing) findCompanion(u *unit) *planner.Need {
	for _, h := range slices.Concat(p.hosts, p.closed) {
		related := h.listRelated(u.needs...)
		if i := slices.IndexFunc(related, u.staysWith); i >= 0 {
			return related[i]
		}
	}
	return nil
}

// weighHosts returns the hosts that can take a new VM, the best first, and why the others cannot. The VM may behave
// like any of several demands.
func (p *packing) weighHosts(u *unit, demands []*risk.Demand) (options []option, refused []Refusal) {
	for _, h := range slices.Concat(p.hosts, p.closed) {
		switch {
		case u.tie.excludesHost(h):
			refused = append(refused, Refusal{h.Name, u.tie.why})
		case p.checkHost(u, h) != "":
			refused = append(refused, Refusal{h.Name, p.explainHost(u, h)})
		default:
			o := p.addCosts(h, u.needs, 0, &risk.Demand{})
			o.drawback = p.findDrawback(u, h)
			p.addOlderPeaks(&o, u)
			options = append(options, o)
		}
	}
	slices.SortFunc(refused, func(a, b Refusal) int { return cmp.Compare(a.Host, b.Host) })
	compare := func(a, b option) int { return cmp.Or(compareOptions(a, b), cmp.Compare(a.Name, b.Name)) }
	slices.SortFunc(options, compare)
	options = names.First(options, weighedForNewVM)
	for i, o := range options {
		added := 0.0
		for _, d := range demands {
			added += p.weighArrival(o.host, d) / float64(len(demands))
		}
		options[i] = p.addCosts(o.host, u.needs, added, &u.demand)
		options[i].drawback = o.drawback
		options[i].older, options[i].isOverloaded = o.older, o.isOverloaded
	}
	slices.SortFunc(options, compare)
	return options, refused
}

func describeChoice(o *option, n *planner.Need, mean *risk.Demand) Choice {
	after := o.withVMs(mean, n)
	week := slices.Sorted(slices.Values(mean[units.CPU].History))
	out := Choice{Host: o.ID, Name: o.Name, Risk: planner.CoreSeconds(o.risk), PeakShare: after.peak, MemoryLeft: after.memoryLeft(n.HugePageKiB)}
	if len(week) > 0 {
		out.Cores = float64(week[len(week)*95/100]) / o.scale
	}
	out.Reason = fmt.Sprintf("adds a risk of %.0f core-seconds; the host peaks at %s and keeps %s free",
		o.risk, units.FormatPercent(after.peak), units.FormatSize(out.MemoryLeft))
	if b, isShort := findShortage(&o.load, mean); isShort {
		out.Lacks = b.Resource.String()
		out.Reason += "; it will be short of " + out.Lacks
	} else if after.peak > 1 {
		out.Reason += fmt.Sprintf("; it will be overloaded at that peak, for less than %s of the time", units.FormatPercent(shortShare))
	}
	if older := o.older.DescribeAbove(after.peak); older != "" {
		out.Reason += "; with the VM, its " + older
	}
	if why := o.whyNoCoresForSlot(out.Cores); why != "" {
		out.Reason += "; it would hold no slot for the VM, which " + why
	}
	if o.Absence != nil {
		out.Reason += "; it has a planned drain"
	}
	if o.drawback != "" {
		out.Reason += "; " + o.drawback
	}
	if o.definesVM(n.Name) {
		out.Reason += "; the VM is defined there already"
	}
	if name := o.findCompanion(n); name != "" {
		out.Reason += "; " + name + " runs there"
	}
	switch {
	case o.lacksCPUs:
		out.Reason = fmt.Sprintf("it has only %d CPUs; %s", o.CPUs, out.Reason)
	case o.preferences > 0:
		out.Reason += "; a rule prefers it"
	case o.preferences < 0:
		out.Reason += "; a rule prefers other hosts"
	case o.partners > 0:
		out.Reason += "; a traffic partner runs there"
	}
	return out
}
