package room

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"headroom/planner"
	"headroom/planner/internal/risk"
)

// Cluster is the hosts that have answered. Its methods do not change it.
type Cluster struct {
	hosts  []*host // sorted by name
	policy planner.Policy
	now    time.Time
	speed  float64 // of the cores in which all CPU demand is counted
}

// NewCluster returns the cluster of some sheets. CPU is counted in cores of the given speed, as
// planner.Host.CoreSpeed.
func NewCluster(sheets []*Sheet, coreSpeed float64, p planner.Policy, now time.Time) *Cluster {
	c := &Cluster{policy: p, now: now, speed: coreSpeed}
	for _, s := range sheets {
		c.hosts = append(c.hosts, newHost(s, coreSpeed))
	}
	slices.SortFunc(c.hosts, func(a, b *host) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return c
}

// host is a Sheet, with the VMs that a question has put there. It never changes.
type host struct {
	*Sheet
	rules     *planner.Host // has what the planner's hard rules look at, but for the other VMs' rules
	scale     float64       // the cluster's cores for one of its own
	load      risk.Host
	peak      float64 // peakShare of load
	free      map[int]planner.MiB
	residents []*planner.Need // its VMs and slots
}

func newHost(s *Sheet, coreSpeed float64) *host {
	h := &host{Sheet: s, free: s.FreeMemory, rules: &planner.Host{ID: s.ID, Name: s.Name, CoreSpeed: s.CoreSpeed, CPUs: s.CPUs,
		Capacity: planner.Capacity{CPU: planner.Cores(s.Limits[risk.CPU]), Memory: s.Memory},
		Platform: s.Platform, MachineTypes: s.MachineTypes, Pools: s.Pools, Networks: s.Networks, NUMANodes: s.NUMANodes}}
	h.scale = h.rules.CoresPerCore(coreSpeed)
	h.load = risk.Host{Limits: s.Limits, Demand: h.demandOf(s.Demand)}
	h.load.Limits[risk.CPU] *= h.scale
	h.peak = peakShare(&h.load)
	for i := range s.VMs {
		n := &s.VMs[i].Need
		h.residents = append(h.residents, n)
		if len(n.Placement.Bindings) > 0 {
			h.rules.VMs = append(h.rules.VMs, planner.VM{ID: n.VM, Memory: n.Memory, HugePageKiB: n.HugePageKiB, Placement: n.Placement})
		}
	}
	for i := range s.Holds {
		if o := &s.Holds[i]; o.Kind == ForNewVM {
			h.residents = append(h.residents, &o.Need)
		}
	}
	return h
}

// demandOf returns a profile of this host in the cluster's cores. The result may share its slices.
func (h *host) demandOf(p *planner.Profile) risk.Demand {
	d := fillWeek(*p.Demand())
	if h.scale != 1 {
		d[risk.CPU] = scaleSeries(d[risk.CPU], h.scale, maxAmount)
	}
	return d
}

// withVMs returns the host with more VMs, which have a demand together.
func (h *host) withVMs(d *risk.Demand, needs ...*planner.Need) *host {
	out := *h
	out.load.Demand, out.free, out.residents = sumDemands(&h.load.Demand, d), map[int]planner.MiB{}, slices.Concat(h.residents, needs)
	out.peak = peakShare(&out.load)
	maps.Copy(out.free, h.free)
	for _, n := range needs {
		out.free[n.HugePageKiB] -= n.Memory
	}
	return &out
}

func (h *host) hasMemoryFor(needs ...*planner.Need) bool {
	for _, n := range needs {
		left := h.free[n.HugePageKiB]
		for _, other := range needs {
			if other.HugePageKiB == n.HugePageKiB {
				left -= other.Memory
			}
		}
		if left < 0 && n.Memory > 0 {
			return false
		}
	}
	return true
}

func (h *host) describeMemory(n *planner.Need) string {
	kind := "memory"
	if n.HugePageKiB > 0 {
		kind = fmt.Sprintf("memory in pages of %d KiB", n.HugePageKiB)
	}
	return fmt.Sprintf("needs %.0f MiB of %s, %.0f MiB are free", n.Memory, kind, max(0, h.free[n.HugePageKiB]))
}

// whyForbidden says which hard rule keeps a VM from this host; empty: none does.
func (h *host) whyForbidden(n *planner.Need, p *planner.Policy) string {
	if h.Closed != "" {
		return h.Closed
	}
	if refusals := h.rules.Refusals(n, *p); len(refusals) > 0 {
		return refusals[0].Text
	}
	for _, other := range h.residents {
		isOwnSlot := other.VM == "" && n.Name != "" && strings.EqualFold(other.Name, n.Name)
		if len(n.AntiAffinity)+len(other.AntiAffinity) > 0 && !isOwnSlot && n.Excludes(other) {
			return "must not share a host with " + other.Name
		}
	}
	return ""
}

// findCompanion returns the name of a VM here with which another one must stay; empty: there is none.
func (h *host) findCompanion(n *planner.Need) string {
	for _, other := range h.residents {
		if len(n.Affinity)+len(other.Affinity) > 0 && n.StaysWith(other) {
			return other.Name
		}
	}
	return ""
}

// option is a host that was weighed for a VM.
type option struct {
	*host
	risk        float64 // that the VM adds
	cost        float64 // the risk, with crowding and preferences
	preferences int     // fulfilled, less those broken
	lacksCPUs   bool
}

// weighHost returns what it costs to put a VM on a host, by the terms of the planner that do not concern
// the copy. The VM may behave like any of several demands.
func (c *Cluster) weighHost(h *host, n *planner.Need, demands ...*risk.Demand) option {
	added, present := 0.0, 0.0
	for _, d := range demands {
		added += h.load.Added(d).Total / float64(len(demands))
		present += h.load.Share(risk.Present, d) / float64(len(demands))
	}
	return c.addCosts(h, n, added, present)
}

// addCosts is weighHost, once it is known which risk the VM adds, and how full the host is with it now.
func (c *Cluster) addCosts(h *host, n *planner.Need, added, present float64) option {
	o := option{host: h, risk: added, preferences: n.PreferenceForHost(h.rules), lacksCPUs: h.CPUs > 0 && n.VCPUs > h.CPUs}
	share := (h.peak + present) / 2
	for _, other := range h.residents {
		if len(n.PreferNear)+len(n.PreferApart)+len(other.PreferNear)+len(other.PreferApart) > 0 {
			o.preferences += n.PreferenceFor(other)
		}
	}
	o.cost = o.risk + float64(c.policy.Price())*share*share - float64(o.preferences)*float64(c.policy.PreferenceCores)*risk.PresentSeconds
	return o
}

// compareOptions puts the better host first.
func compareOptions(a, b option) int {
	if a.lacksCPUs != b.lacksCPUs {
		if a.lacksCPUs {
			return 1
		}
		return -1
	}
	return cmp.Or(cmp.Compare(a.cost, b.cost), cmp.Compare(b.free[0], a.free[0]))
}
