package sites

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/planner"
)

// This file judges a ConsiderateSite by its guests' schedules and the simulator's layouts. From the agents it takes only
// the cause and the duration of each migration, and their plan.

// reliefShare is the share of a host's cores above which its guests justify relief, or a precaution.
const reliefShare = 0.85

// ConsiderateResult is the ground truth about a ConsiderateSite.
type ConsiderateResult struct {
	// These describe each fault.
	ForetoldShortages, Evictions, EmptyPlans []string
	// BalanceMigrations includes failed attempts, and DisturbanceCS is their busy cores times their seconds.
	BalanceMigrations int
	DisturbanceCS     float64
	// SpreadPoints is how much more of its memory the fullest host has allocated to running guests than the emptiest, at
	// the end. PeakSpreadPoints takes each host at the fullest hour of a week.
	SpreadPoints, PeakSpreadPoints float64
	// OthersLostCS is the CPU time that the guests have lost, without those of low priority.
	OthersLostCS float64
	IsAtRest     bool
}

func (p *consideratePlay) findGuest(name string) *ConsiderateGuest {
	return &p.spec.Guests[slices.IndexFunc(p.spec.Guests, func(g ConsiderateGuest) bool { return g.Name == name })]
}

func (c *ConsiderateSite) findHost(name string) ConsiderateHost {
	return c.Hosts[slices.IndexFunc(c.Hosts, func(h ConsiderateHost) bool { return h.Name == name })]
}

func (p *consideratePlay) sumLossOfOthers() (sum float64) {
	for i := range p.spec.Guests {
		g := &p.spec.Guests[i]
		if !g.isLow() {
			_, _, lost, _ := p.World.Work(g.Name)
			sum += lost
		}
	}
	return sum
}

func (p *consideratePlay) judgeMigrations(r *ConsiderateResult) {
	records := p.ListMigrations()
	for _, m := range records {
		if planner.Cause(m.Purpose) == planner.CauseBalance {
			r.BalanceMigrations++
			r.DisturbanceCS += p.findGuest(m.VM).sumDemand(m.Started, findEnd(&m))
		}
	}

	for _, d := range p.departures.load() {
		cause := (&judge{Site: p.Site}).findCause(records, &d)
		text := fmt.Sprintf("on %s, %s went from %s to %s for %s", d.at.UTC().Format("Mon 2 Jan 15:04"), d.vm, d.from, d.to, cause)
		p.T.Log(text)

		if cause == planner.CauseBalance {
			shortage := p.spec.findForetoldShortage(&d)
			if shortage != "" {
				r.ForetoldShortages = append(r.ForetoldShortages, text+", although "+shortage)
			}
		}
		if !p.findGuest(d.vm).isLow() && p.spec.isForLowPriority(&d, cause) {
			r.Evictions = append(r.Evictions, text+", although only guests of low priority lacked CPU")
		}
	}
}

// sumDemand returns core-seconds.
func (g *ConsiderateGuest) sumDemand(from, until time.Time) (sum float64) {
	for at := from; at.Before(until); at = at.Add(time.Second) {
		sum += g.findCores(at) * min(1, until.Sub(at).Seconds())
	}
	return sum
}

// findForetoldShortage replays the stored history with the layouts before and after a migration. It describes the
// destination's worst moment if the two hosts together lack more memory or CPU afterwards; empty: they do not.
func (c *ConsiderateSite) findForetoldShortage(d *departure) string {
	after := maps.Clone(d.layout)
	after[d.vm] = d.to
	times := listHalfHours(c.Begin, c.HistoryDays)

	for _, resource := range []struct {
		unit     string
		sum      func(guestGroup, time.Time) float64
		capacity func(ConsiderateHost) float64
	}{
		{"GiB", guestGroup.sumGiB, func(h ConsiderateHost) float64 { return h.GiB }},
		{"cores", guestGroup.sumCores, func(h ConsiderateHost) float64 { return h.Cores }},
	} {
		sumLack := func(layout map[string]string) (lack float64) {
			for _, host := range []string{d.from, d.to} {
				guests, capacity := c.listGuests(host, layout), resource.capacity(c.findHost(host))
				for _, at := range times {
					lack += max(0, resource.sum(guests, at)-capacity)
				}
			}
			return lack
		}
		if sumLack(after) <= sumLack(d.layout)+1e-6 {
			continue
		}

		guests := c.listGuests(d.to, after)
		worst := slices.MaxFunc(times, func(a, b time.Time) int { return cmp.Compare(resource.sum(guests, a), resource.sum(guests, b)) })
		return fmt.Sprintf("the guests there needed %.1f of %.0f %s on %s",
			resource.sum(guests, worst), resource.capacity(c.findHost(d.to)), resource.unit, worst.Format("Mon 2 Jan 15:04"))
	}
	return ""
}

// isForLowPriority reports whether a migration is relief that only guests of low priority need.
func (c *ConsiderateSite) isForLowPriority(d *departure, cause planner.Cause) bool {
	needsRelief := func(h ConsiderateHost) bool { return c.needsRelief(h, d) }
	switch {
	case !c.Has(Priorities):
		return false
	case cause == planner.CauseContention:
		return !needsRelief(c.findHost(d.from))
	case cause == planner.CauseMakeRoom:
		return !slices.ContainsFunc(c.Hosts, needsRelief)
	default:
		return false
	}
}

// needsRelief reports whether the guests of normal and high priority nearly fill a host, now or in its history, or have
// lost CPU time to their neighbours in the last two minutes.
func (c *ConsiderateSite) needsRelief(h ConsiderateHost, d *departure) bool {
	guests := c.listGuests(h.Name, d.layout)
	for ago := range 3 {
		at := d.at.Add(-time.Duration(ago) * time.Minute)
		if guests.sumCores(at) > reliefShare*h.Cores || guests.doOthersWait(h.Cores, at) {
			return true
		}
	}
	return findPeak(guests.sumCores, c.Begin, 7) > reliefShare*h.Cores
}

// doOthersWait reports whether the kernel gives a guest of normal or high priority less than it asks for. To serve that
// guest in full, it must offer all others as much for each unit of their weights.
func (guests guestGroup) doOthersWait(cores float64, at time.Time) bool {
	coresPerWeight := 0.0
	for _, g := range guests {
		if !g.isLow() {
			coresPerWeight = max(coresPerWeight, g.findCores(at)/float64(g.Weight))
		}
	}

	needed := 0.0
	for _, g := range guests {
		needed += min(g.findCores(at), coresPerWeight*float64(g.Weight))
	}
	return needed > cores
}

func (p *consideratePlay) judgeSpread(r *ConsiderateResult) {
	layout := p.World.Layout()

	var present, peaks []float64
	for _, h := range p.spec.Hosts {
		guests := p.spec.listGuests(h.Name, layout)
		present = append(present, 100*guests.sumGiB(time.Now())/h.GiB)
		peaks = append(peaks, 100*findPeak(guests.sumGiB, p.spec.Begin, 7)/h.GiB)
	}

	r.SpreadPoints = slices.Max(present) - slices.Min(present)
	r.PeakSpreadPoints = slices.Max(peaks) - slices.Min(peaks)
}

// judgePlan asks for the plan in quiet hours. An empty one is wrong if a migration would reduce an overload, or if the
// same site has a plan without quiet hours.
func (p *consideratePlay) judgePlan(r *ConsiderateResult) {
	if !p.spec.isQuietAt(time.Now()) || len(p.Hosts[0].AskPlan().Steps) > 0 {
		return
	}

	help := p.spec.findRelief(p.World.Layout(), time.Now())
	if help == "" {
		help = describeFirstStep(p.askPlanWithoutQuietHours().Steps)
	}
	if help != "" {
		r.EmptyPlans = append(r.EmptyPlans, "the plan is empty in quiet hours, although "+help)
	}
}

func describeFirstStep(steps []api.PlanStep) string {
	if len(steps) == 0 {
		return ""
	}

	first := steps[0].Move
	return fmt.Sprintf("without them it sends %s to %s for %s", first.VMs[0].Name, first.To.Name, first.Purpose)
}

// findRelief describes a busy guest of an overloaded host that fits well on another host; empty: there is none.
func (c *ConsiderateSite) findRelief(layout map[string]string, at time.Time) string {
	for _, from := range c.Hosts {
		guests := c.listGuests(from.Name, layout)
		if guests.sumCores(at) <= 1.05*from.Cores {
			continue
		}

		for _, g := range guests {
			fits := func(to ConsiderateHost) bool {
				joined := append(c.listGuests(to.Name, layout), g)
				return joined.sumGiB(at) <= 0.9*to.GiB && joined.sumCores(at) <= 0.7*to.Cores
			}
			if !g.isLow() && g.findCores(at) >= 1 && slices.ContainsFunc(c.Hosts, fits) {
				return fmt.Sprintf("%s needs %.0f of %.0f cores, and %s fits elsewhere", from.Name, guests.sumCores(at), from.Cores, g.Name)
			}
		}
	}
	return ""
}
