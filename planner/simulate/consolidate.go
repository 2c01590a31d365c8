package simulate

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// consolidator is the policy of Beloglazov and Buyya. It moves VMs off overloaded hosts,
// then empties the hosts that are used least. Each VM goes to the host whose power
// increases least (power-aware best fit decreasing).
type consolidator struct {
	detector overloadDetector
	selectVM vmSelector
	// excluded hosts are no destination in this round. before is the power of each host
	// before the round, in W.
	excluded []bool
	before   []float64
	// weighed is the power model of the last empty host that was considered, by class of
	// capacity.
	weighed []*Power
}

// newConsolidator creates the policy with a name such as thr-mmt-0.8.
func newConsolidator(name string) (policy, error) {
	parts := strings.Split(name, "-")
	unknown := fmt.Errorf("%w %q: use one of %s", ErrPolicy, name, strings.Join(Policies(), ", "))
	if len(parts) != 3 {
		return nil, unknown
	}
	x, err := strconv.ParseFloat(parts[2], 64)
	if err != nil || !(x > 0 && x <= 100) {
		return nil, unknown
	}
	c := &consolidator{}
	switch parts[0] {
	case "thr":
		c.detector = staticThreshold(x)
	case "iqr":
		c.detector = interquartileRange(x)
	case "mad":
		c.detector = medianAbsoluteDeviation(x)
	case "lr":
		c.detector = localRegression{x}
	default:
		return nil, unknown
	}
	switch parts[1] {
	case "mmt":
		c.selectVM = leastMemory
	case "mc":
		c.selectVM = mostCorrelated
	default:
		return nil, unknown
	}
	return c, nil
}

func (c *consolidator) roundsPerStep() int { return 1 }

// chooseMigrations plans on the state of the simulation itself, as if VMs moved at once, and
// restores it in the end.
func (c *consolidator) chooseMigrations(st *simulation, _ bool) []Move {
	over := c.overloadedHosts(st)
	saved := make([][]int, len(st.hosts))
	for i := range st.hosts {
		saved[i] = slices.Clone(st.hosts[i].vms)
	}
	c.resetRound(st)
	for _, i := range over {
		c.excluded[i] = true
	}
	migrations, _ := c.assignHosts(st, c.relieveHosts(st, over), false)
	migrations = append(migrations, c.emptyHosts(st)...)
	for i := range st.hosts {
		if !slices.Equal(st.hosts[i].vms, saved[i]) {
			st.hosts[i].vms = saved[i]
			st.updateSums(i)
		}
	}
	return migrations
}

// resetRound makes every host a possible destination again.
func (c *consolidator) resetRound(st *simulation) {
	c.excluded = make([]bool, len(st.hosts))
	c.before = make([]float64, len(st.hosts))
	for i := range st.hosts {
		h := &st.hosts[i]
		c.before[i] = h.Power.At(h.utilisation(h.util))
	}
}

func (c *consolidator) overloadedHosts(st *simulation) []int {
	var over []int
	for i := range st.hosts {
		if h := &st.hosts[i]; len(h.vms) > 0 && c.detector.isOverloaded(h, &h.sums) {
			over = append(over, i)
		}
	}
	return over
}

// relieveHosts takes VMs off each overloaded host until it is no longer overloaded, and
// returns them.
func (c *consolidator) relieveHosts(st *simulation, over []int) []int {
	var out []int
	for _, i := range over {
		h := &st.hosts[i]
		for {
			v := c.selectVM(st, i)
			if v < 0 {
				break
			}
			out = append(out, v)
			h.vms = slices.DeleteFunc(h.vms, func(w int) bool { return w == v })
			st.updateSums(i)
			if !c.detector.isOverloaded(h, &h.sums) {
				break
			}
		}
	}
	return out
}

// assignHosts finds a host for each VM, the one with the highest demand first. If all is
// true, it finds one for every VM or for none.
func (c *consolidator) assignHosts(st *simulation, vms []int, all bool) ([]Move, bool) {
	vms = slices.Clone(vms)
	sortStable(vms, func(a, b int) bool { return st.vms[a].requested > st.vms[b].requested })
	var migrations []Move
	for _, v := range vms {
		to := c.bestHost(st, v, st.setup.EnforceMemory)
		if to >= 0 {
			h := &st.hosts[to]
			h.vms = append(h.vms, v)
			h.addVM(h, &st.vms[v], false)
			migrations = append(migrations, Move{VM: v, To: to})
			continue
		}
		if all {
			c.undoMigrations(st, migrations)
			return nil, false
		}
	}
	return migrations, true
}

// undoMigrations takes VMs back from where assignHosts put them.
func (c *consolidator) undoMigrations(st *simulation, migrations []Move) {
	for _, m := range migrations {
		h := &st.hosts[m.To]
		at := len(h.vms) - 1
		for h.vms[at] != m.VM {
			at--
		}
		h.vms = slices.Delete(h.vms, at, at+1)
		st.updateSums(m.To)
	}
}

// bestHost returns the host whose power a VM would increase least without overloading it;
// -1: none. As in CloudSim, the increase is counted from the power before the round, and
// an empty host is never considered overloaded.
func (c *consolidator) bestHost(st *simulation, v int, memory bool) int {
	g := &st.vms[v]
	best, least := -1, math.Inf(1)
	c.weighed = slices.Grow(c.weighed[:0], len(st.classes))[:len(st.classes)]
	clear(c.weighed)
	for i := range st.hosts {
		h := &st.hosts[i]
		if c.excluded[i] || !h.hasMIPSFor(g) || memory && h.memory+g.Memory > h.Memory {
			continue
		}
		if h.used == 0 && h.util == 0 {
			if w := c.weighed[h.class]; w == h.Power || w != nil && *w == *h.Power {
				continue // equal to an empty host before it
			}
			c.weighed[h.class] = h.Power
		}
		rise := h.Power.At((h.used+g.requested)/h.capacity) - c.before[i]
		if !(rise < least) {
			continue
		}
		if h.used != 0 {
			after := h.sums
			after.addVM(h, g, false)
			if c.detector.isOverloaded(h, &after) {
				continue
			}
		}
		best, least = i, rise
	}
	return best
}

// emptyHosts empties hosts, the least used first, as long as all VMs of one fit
// elsewhere. As in CloudSim, destinations of this round may be emptied, too.
func (c *consolidator) emptyHosts(st *simulation) []Move {
	left := make([]bool, len(st.hosts)) // hosts that are not to be emptied
	for i := range st.hosts {
		if off := st.hosts[i].util == 0; off || c.excluded[i] {
			left[i], c.excluded[i] = true, true
		}
	}
	var migrations []Move
	for {
		i := c.leastUsedHost(st, left)
		if i < 0 {
			return migrations
		}
		left[i], c.excluded[i] = true, true
		var vms []int
		for _, v := range st.hosts[i].vms {
			if !st.vms[v].moving {
				vms = append(vms, v)
			}
		}
		more, _ := c.assignHosts(st, vms, true)
		for _, m := range more {
			left[m.To] = true
		}
		migrations = append(migrations, more...)
	}
}

func (c *consolidator) leastUsedHost(st *simulation, left []bool) int {
	best, least := -1, 1.0
	for i := range st.hosts {
		h := &st.hosts[i]
		if u := h.utilisation(h.util); !left[i] && u > 0 && u < least && len(h.vms) > 0 {
			best, least = i, u
		}
	}
	return best
}
